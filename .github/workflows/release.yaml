# A tag publishes to GitHub's container registry. For another one, set the repository variables RELEASE_REGISTRY (such
# as registry.example.com/platform) and RELEASE_REGISTRY_USER, and the secret RELEASE_REGISTRY_PASSWORD.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  ci:
    name: CI
    uses: ./.github/workflows/ci.yaml
    permissions:
      contents: read

  tests:
    name: ./dev prove tests
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba/micromamba
          init-shell: none
      - name: Run every test as root, which the test hosts need
        run: |
          sudo modprobe br_netfilter
          sudo --set-home git config --global --add safe.directory "$PWD"
          sudo --set-home env "PATH=$RUNNER_TEMP/micromamba:$PATH" ./dev prove tests --jobs 2

  push:
    name: Build and push
    needs: [ci, tests]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba/micromamba
          init-shell: none
      - name: Install the build tools
        run: |
          sudo apt-get update
          sudo apt-get install --yes buildah debian-archive-keyring mmdebstrap skopeo
          ./dev setup
      - name: Log in to GitHub's registry
        if: vars.RELEASE_REGISTRY == ''
        env:
          TOKEN: ${{ github.token }}
        run: |
          printf %s "$TOKEN" |
            skopeo login --authfile "$RUNNER_TEMP/auth.json" --username "$GITHUB_ACTOR" --password-stdin ghcr.io
          # An account's name may have capitals, and an image's may not.
          echo "REGISTRY=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_ENV"
      - name: Log in to another registry
        if: vars.RELEASE_REGISTRY != ''
        env:
          REGISTRY: ${{ vars.RELEASE_REGISTRY }}
          REGISTRY_USER: ${{ vars.RELEASE_REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.RELEASE_REGISTRY_PASSWORD }}
        run: |
          : "${REGISTRY_USER:?set the repository variable RELEASE_REGISTRY_USER}"
          : "${REGISTRY_PASSWORD:?set the secret RELEASE_REGISTRY_PASSWORD}"
          printf %s "$REGISTRY_PASSWORD" |
            skopeo login --authfile "$RUNNER_TEMP/auth.json" --username "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}"
          echo "REGISTRY=$REGISTRY" >>"$GITHUB_ENV"
      # Without root, buildah and mmdebstrap need user namespaces, which Ubuntu restricts.
      - name: Build and push, unless the tag differs from the version
        run: |
          sudo --set-home git config --global --add safe.directory "$PWD"
          sudo --set-home env "PATH=$RUNNER_TEMP/micromamba:$PATH" "REGISTRY_AUTH_FILE=$RUNNER_TEMP/auth.json" \
            "FIVESPOT_SOURCE_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME" \
            ./dev release "$REGISTRY" --git-tag "$GITHUB_REF_NAME"
          sudo chown -R "$USER" dist
      - name: Give each bill of materials a name of its own, because a release has no folders
        run: |
          for architecture in amd64 arm64; do
            for format in cdx spdx; do
              cp "dist/image/$architecture/sbom.$format.json" "dist/sbom-$architecture.$format.json"
            done
          done
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release
          path: |
            dist/fivespot-*
            dist/install.yaml
            dist/notes.md
            dist/sbom-*
          if-no-files-found: error

  # A job of its own, so that no code of the checkout or of a dependency runs with the right to change the repository.
  announce:
    name: Make the GitHub release
    needs: push
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: release
      - name: Publish the files with the changelog's section
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" --title "fivespot ${GITHUB_REF_NAME#v}" --notes-file notes.md \
            fivespot-* install.yaml sbom-*

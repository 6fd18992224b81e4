# Needs the repository variables RELEASE_REGISTRY (such as registry.example.com/platform) and RELEASE_REGISTRY_USER,
# and the secret RELEASE_REGISTRY_PASSWORD.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  release:
    name: Build and push
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      REGISTRY: ${{ vars.RELEASE_REGISTRY }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.13"
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba/micromamba
          init-shell: none
      - name: Install the build tools
        run: |
          sudo apt-get update
          sudo apt-get install --yes buildah debian-archive-keyring mmdebstrap skopeo
          ./dev setup
      - name: Refuse code that has not passed the release check
        run: ./dev check-release --status
      - name: Log in to the registry
        env:
          REGISTRY_USER: ${{ vars.RELEASE_REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.RELEASE_REGISTRY_PASSWORD }}
        run: |
          : "${REGISTRY:?set the repository variable RELEASE_REGISTRY}"
          : "${REGISTRY_USER:?set the repository variable RELEASE_REGISTRY_USER}"
          : "${REGISTRY_PASSWORD:?set the secret RELEASE_REGISTRY_PASSWORD}"
          printf %s "$REGISTRY_PASSWORD" |
            skopeo login --authfile "$RUNNER_TEMP/auth.json" --username "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}"
      # Without root, buildah and mmdebstrap need user namespaces, which Ubuntu restricts.
      - name: Build and push, unless the tag differs from the version
        run: |
          sudo --set-home git config --global --add safe.directory "$PWD"
          sudo --set-home env "PATH=$RUNNER_TEMP/micromamba:$PATH" "REGISTRY_AUTH_FILE=$RUNNER_TEMP/auth.json" \
            "FIVESPOT_SOURCE_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME" \
            ./dev release "$REGISTRY" --git-tag "$GITHUB_REF_NAME"
          sudo chown -R "$USER" dist
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: fivespot-${{ github.ref_name }}
          path: |
            dist/fivespot-*
            dist/install.yaml
            dist/image/*/sbom.*.json
          if-no-files-found: error

# Settings of Zensical, in the format of MkDocs. The navigation is added from docs/README.md and docs/develop/README.md.
site_name: fivespot
site_description: Cluster API machines on a schedule
copyright: Apache-2.0
use_directory_urls: false # pages and their Markdown sources sit side by side
extra_css: [site.css]
theme:
  font: false # no request to a font service
  icon:
    logo: lucide/calendar-clock
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - navigation.top
    - search.highlight
    - toc.integrate # one sidebar, so that tables and output have room
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: lucide/sun, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: lucide/moon, name: Switch to light mode}
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
  - toc:
      permalink: true
      # The same anchors as in the repository.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

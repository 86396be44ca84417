name: Site

# Publishes the manual to GitHub Pages. First choose "GitHub Actions" as the source under Settings,
# Pages. The workflow starts only by hand, so that it does not fail in a repository without Pages.
# It has not run yet; only actionlint has checked this file.
on:
  workflow_dispatch:

permissions: {}

concurrency:
  group: site

jobs:
  # This job runs the repository's code and its dependencies, so it can publish nothing.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x"
      - run: make site
      - uses: actions/upload-pages-artifact@v3
        with:
          path: bin/site

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      pages: write
      id-token: write # proves to Pages that the site comes from this workflow
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4

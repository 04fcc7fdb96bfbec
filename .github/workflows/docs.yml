# Publishes the manual on GitHub Pages, whose source in the repository's settings must be "GitHub Actions". It runs only
# when it is started by hand. actionlint accepts this workflow, but it has not run on GitHub.
name: docs
on: workflow_dispatch
permissions:
  contents: read
concurrency: docs
jobs:
  build:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: ./run docs
      - uses: actions/upload-pages-artifact@v5
        with:
          path: dist/site
  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@v5
        id: deployment

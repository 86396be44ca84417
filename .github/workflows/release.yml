name: Release

# CONTRIBUTING.md says how to make a release.
on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  # This job runs the repository's code and its dependencies, so it can publish nothing.
  build:
    runs-on: ubuntu-24.04 # has Helm and Docker
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x" # go.mod names the oldest release, which lacks the security fixes
          check-latest: true
          cache: false # a release takes nothing from the runs of other workflows

      - name: Check the tag, and build the packages and the chart
        run: make release TAG="$GITHUB_REF_NAME"
      - name: Build the image, and check that it starts
        run: |
          docker build -f deploy/Containerfile -t localhost/flotilla:release .
          docker run --rm localhost/flotilla:release version
          docker save -o bin/image.tar localhost/flotilla:release

      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            bin/packages
            bin/image.tar
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write # for the release and its files
      packages: write # for the image and the chart
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release

      - name: Push the image and the chart
        run: |
          number=${GITHUB_REF_NAME#v}
          registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,} # names of images are in lower case

          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker load -i image.tar
          docker tag localhost/flotilla:release "$registry/flotilla:$number"
          docker push "$registry/flotilla:$number"

          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push "packages/flotilla-$number.tgz" "oci://$registry/charts"

      # This comes last, so that a release never appears without its image.
      - name: Create the release with the packages
        run: |
          gh release create "$GITHUB_REF_NAME" packages/* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."

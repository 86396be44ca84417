# Grades each push, and reports the points to GitHub Classroom.
name: Autograding Tests

on: [push, repository_dispatch, workflow_dispatch]

permissions:
  actions: read
  checks: write # the reporter attaches the points to this run
  contents: read

concurrency:
  group: grade-${{ github.ref }}
  cancel-in-progress: true

env:
  TARGETS: grade # the assignment, as targets of make: lab2a lab2b, or project2-full

jobs:
  run-autograding-tests: # Classroom's own workflows use these names for the workflow and the job
    if: github.actor != 'github-classroom[bot]'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod

      # make also fails when a step earns no points. Only a missing grade ends the job here.
      - name: Grade
        run: |
          read -ra targets <<<"$TARGETS"
          rm -rf results
          make "${targets[@]}" STRICT=1 || test -s results/grade.json

      - uses: actions/upload-artifact@v4
        with:
          name: results
          path: results

      - name: Convert the grade for the reporter
        id: course
        run: |
          result=$(jq -r '{
            version: 1,
            status: (if all(.steps[]; .verdict == "passed") then "pass" else "fail" end),
            max_score: .points,
            tests: [.steps[] | {
              name: "\(.step) \(.title)",
              status: (if .verdict == "passed" then "pass" else "fail" end),
              score: .earned,
              message: .verdict
            }]
          } | @base64' results/grade.json)
          echo "result=$result" >>"$GITHUB_OUTPUT"

      - uses: classroom-resources/autograding-grading-reporter@v1
        env:
          COURSE_RESULTS: ${{ steps.course.outputs.result }}
        with:
          runners: course

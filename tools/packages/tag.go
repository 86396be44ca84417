package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
)

const (
	chartDir  = "deploy/helm"
	chartFile = chartDir + "/Chart.yaml"
)

// checkTag rejects a tag unless the list of releases, the chart and the packages would all have its
// number. packageVersion is the version that the packages of this checkout get.
func checkTag(tag, packageVersion string) error {
	number, err := newestNumber()
	if err != nil {
		return err
	}
	if tag != "v"+number {
		return fmt.Errorf("the tag is %s, but the newest release in %s needs the tag v%s", tag, releaseList, number)
	}

	chart, err := os.ReadFile(chartFile)
	if err != nil {
		return err
	}
	for _, key := range []string{"version", "appVersion"} {
		if value := topLevelValue(chart, key); value != number {
			return fmt.Errorf("the tag is %s, but %s has the %s %q; set it to %s", tag, chartFile, key, value, number)
		}
	}

	// Any other commit, or a changed file, adds a suffix to the version.
	if packageVersion != number {
		return fmt.Errorf("the packages would have the version %s; check out the tag %s, without changes", packageVersion, tag)
	}
	return nil
}

// topLevelValue returns the value of a key in YAML, or "" if the key is missing. It ignores indented
// keys, such as the versions of a chart's dependencies.
func topLevelValue(yaml []byte, key string) string {
	m := regexp.MustCompile(`(?m)^` + key + `: +["']?([^"'\s]+)`).FindSubmatch(yaml)
	if m == nil {
		return ""
	}
	return string(m[1])
}

// packChart writes the Helm chart beside the packages.
func packChart() error {
	_, err := output(exec.Command("helm", "package", chartDir, "--destination", outputDir))
	return err
}

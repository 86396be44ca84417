package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// runFlotilla runs the binary without variables, because they change the defaults in its help.
func runFlotilla(binary string, args ...string) (string, error) {
	cmd := exec.Command(binary, args...)
	cmd.Env = []string{}
	return output(cmd)
}

// generateManPages writes the compressed pages into the working directory.
func (b builder) generateManPages(binary string) error {
	if _, err := runFlotilla(binary, "man-pages", b.work, b.time.Format(time.DateOnly)); err != nil {
		return err
	}
	pages, err := glob(b.work, "*.1")
	if err != nil {
		return err
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			return err
		}
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, err = w.Write(text)
		if err := errors.Join(err, w.Close(), os.WriteFile(page+".gz", compressed.Bytes(), 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// generateCompletion writes each shell's script into the working directory, under the name that
// the shell looks for.
func (b builder) generateCompletion(binary string) error {
	for shell, name := range map[string]string{"bash": "flotilla.bash", "zsh": "_flotilla", "fish": "flotilla.fish", "powershell": "flotilla.ps1"} {
		script, err := runFlotilla(binary, "completion", shell)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(b.work, name), []byte(script+"\n"), 0o644); err != nil {
			return err
		}
	}
	return nil
}

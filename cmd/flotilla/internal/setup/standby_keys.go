package setup

import (
	"bytes"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/backups"
	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// sourceKeyFile has the secret keys of the source's backups. It is in the follower's client folder,
// which the service gives to its user.
const sourceKeyFile = "source.key"

var standbyFlags = regexp.MustCompile(`(?m)^STANDBY_FOLLOW_FLAGS=["'](.*)["'][ \t\r]*$`)

// readStandbyKeys returns the content of sourceKeyFile, or nil without files. Its errors never repeat a key.
func readStandbyKeys(files []string) (text []byte, err error) {
	for _, file := range files {
		keys, err := backups.ReadKeys("--standby-key", []string{file})
		if err != nil {
			return nil, err
		}

		lines := strings.ToUpper(strings.Join(keys, "\n")) + "\n"
		if _, err := age.ParseIdentities(strings.NewReader(lines)); err != nil {
			return nil, usage("--standby-key %q has no secret key: give the file that flotilla backup keygen has written for the source", file)
		}
		text = append(text, lines...)
	}
	return text, nil
}

// writeStandby adds or moves the follower, and gives it the keys of --standby-key in place of any
// earlier ones.
func (w *writer) writeStandby() error {
	if w.standby.host != "" {
		if err := w.addJob(w.standby); err != nil {
			return err
		}
	}

	name := standbyJob.hostAmong(w.hosts)
	switch from := w.standby.from; {
	case w.standbyKeys != nil:
		return w.writeStandbyKeys(name, w.standbyKeys)
	case from != "" && w.has(from, standbyUser, sourceKeyFile):
		keys, err := os.ReadFile(w.path(from, standbyUser, sourceKeyFile))
		if err != nil {
			return err
		}
		return atomicfile.Write(w.path(name, standbyUser, sourceKeyFile), keys, 0o600)
	}
	return nil
}

func (w *writer) writeStandbyKeys(hostName string, keys []byte) error {
	// A rehearsal's follower runs in its client folder, whose path may have spaces.
	flag := "--identity " + sourceKeyFile
	if !w.hosts[0].isLoopback() {
		flag = "--identity " + path.Join(hostConfigDir, standbyUser, sourceKeyFile)
	}

	// The settings come first, so that a run that rejects them leaves the earlier keys.
	err := editFile(w.path(hostName, standbyFile), func(text []byte) ([]byte, error) { return withStandbyFlag(text, flag) })
	if err != nil {
		return err
	}
	return atomicfile.Write(w.path(hostName, standbyUser, sourceKeyFile), keys, 0o600)
}

// withStandbyFlag returns a standby.env whose follower has a flag.
func withStandbyFlag(text []byte, flag string) ([]byte, error) {
	lines := standbyFlags.FindAllSubmatchIndex(text, -1)
	if len(lines) != 1 {
		return nil, notMet(`%s needs exactly one line of the form STANDBY_FOLLOW_FLAGS="..." for --standby-key`, standbyFile)
	}

	start, end := lines[0][2], lines[0][3]
	if bytes.Contains(text[start:end], []byte(flag)) {
		return text, nil
	}
	if end > start {
		flag = " " + flag
	}
	return slices.Concat(text[:end], []byte(flag), text[end:]), nil
}

package readme

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// fullName adds the suffix that systemctl assumes.
func fullName(unit string) string {
	if filepath.Ext(unit) == "" {
		return unit + ".service"
	}
	return unit
}

// settings are the values of each key of a unit file.
type settings map[string][]string

var assignment = regexp.MustCompile(`(?m)^(\w+)=(.*)$`)

// readUnit reads a packaged unit and the machine's drop-ins for it.
func readUnit(root string, s site, machine, name string) (settings, error) {
	dropIns, err := filepath.Glob(s.disk(machine) + "/etc/systemd/system/" + name + ".d/*.conf")
	if err != nil {
		return nil, err
	}

	unit := settings{}
	for _, file := range append([]string{filepath.Join(root, "deploy/systemd", name)}, dropIns...) {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}

		// The programs come from PATH, which begins with the binary and the stand-ins.
		text := strings.NewReplacer("\\\n", " ", "/usr/bin/", "", "/bin/", "").Replace(string(data))
		for _, m := range assignment.FindAllStringSubmatch(s.localize(text, machine), -1) {
			unit[m[1]] = append(unit[m[1]], m[2])
			if m[2] == "" {
				delete(unit, m[1])
			}
		}
	}
	return unit, nil
}

// environment returns the variables of a unit.
func (unit settings) environment() ([]string, error) {
	variables := strings.Fields(strings.ReplaceAll(strings.Join(unit["Environment"], " "), `"`, ""))
	for _, file := range unit["EnvironmentFile"] {
		file, optional := strings.CutPrefix(file, "-")
		text, err := os.ReadFile(file)
		if err != nil && !optional {
			return nil, err
		}
		for _, m := range assignment.FindAllStringSubmatch(string(text), -1) {
			variables = append(variables, m[1]+"="+strings.Trim(m[2], `"'`))
		}
	}
	return variables, nil
}

// script returns the commands of a unit for a shell, which the last of them replaces.
func (unit settings) script() string {
	script := "set -ef +u\n"
	commands := append(unit["ExecStartPre"], unit["ExecStart"]...)
	for i, line := range commands {
		command := strings.TrimLeft(line, "+-!")
		if i == len(commands)-1 {
			command = "exec " + command
		} else if strings.Contains(strings.TrimSuffix(line, command), "-") {
			command += " || true"
		}
		script += strings.ReplaceAll(command, "$$", "$") + "\n"
	}
	return script
}

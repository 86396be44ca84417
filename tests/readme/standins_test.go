package readme

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// standIns are the programs that the test binary acts as, when it is called by their names.
var standIns = map[string]func(s site, machine string, args []string) error{
	"ssh":        ssh,
	"scp":        scp,
	"systemctl":  systemctl,
	"journalctl": journalctl,
}

// scripts replace the programs that need root, because everything runs as one user.
var scripts = map[string]string{
	"runuser": `[ "$1 $2 $3" = "-u flotilla --" ] && shift 3 && exec "$@"`,
	"chown":   "",
}

func TestMain(m *testing.M) {
	name := filepath.Base(os.Args[0])
	standIn := standIns[name]
	if standIn == nil {
		os.Exit(m.Run())
	}

	err := standIn(site(os.Getenv("README_SITE")), os.Getenv("README_MACHINE"), os.Args[1:])
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
}

func installStandIns(t *testing.T, dir string) {
	binary, err := os.Executable()
	check(t, err)

	for name := range standIns {
		check(t, os.Symlink(binary, filepath.Join(dir, name)))
	}
	for name, script := range scripts {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
}

func isFlag(arg string) bool { return strings.HasPrefix(arg, "-") }

func withoutFlags(args []string) []string { return slices.DeleteFunc(slices.Clone(args), isFlag) }

func passThrough(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", script)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd
}

// ssh runs a command, or else its input, on the disk of another machine.
func ssh(s site, _ string, args []string) error {
	if len(args) == 0 || !strings.HasPrefix(args[0], "root@127.") {
		return errors.New("the test knows only: ssh root@10.0.0.N COMMAND")
	}
	if len(args) == 1 {
		args = append(args, "sh")
	}
	machine := args[0]

	input, err := io.ReadAll(os.Stdin)
	if err := errors.Join(err, s.install(machine)); err != nil {
		return err
	}

	cmd := passThrough(s.localize(strings.Join(args[1:], " "), machine))
	cmd.Dir = s.disk(machine)
	cmd.Stdin = strings.NewReader(s.disks().ReplaceAllString(string(input), cmd.Dir))
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "FLOTILLA_") })
	cmd.Env = append(cmd.Env, "README_MACHINE="+machine)
	return cmd.Run()
}

// scp copies files between the disks of machines.
func scp(s site, here string, args []string) error {
	var target string
	for i, arg := range args {
		machine, path, remote := strings.Cut(arg, ":")
		if !remote {
			target = here
			continue
		}
		target = machine

		if err := s.install(machine); err != nil {
			return err
		}
		args[i] = s.localize(path, machine)
		if !filepath.IsAbs(path) {
			args[i] = filepath.Join(s.disk(machine), path)
		}
		if !strings.HasPrefix(args[i], string(s)) {
			return fmt.Errorf("%s is not on the disk of the machine", path)
		}
	}
	if err := passThrough("cp " + strings.Join(args, " ")).Run(); err != nil {
		return err
	}

	return filepath.WalkDir(s.disk(target)+"/etc/flotilla", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".toml" && filepath.Ext(name) != ".env" {
			return err
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(name, []byte(s.deploy(string(text), target)), 0o644)
	})
}

// systemctl passes its arguments to the test, which owns the services' processes.
func systemctl(s site, machine string, args []string) error {
	socket, err := os.Readlink(filepath.Join(string(s), "systemd"))
	if err != nil {
		return err
	}
	client, err := rpc.Dial("unix", socket)
	if err != nil {
		return err
	}
	defer client.Close()

	var out string
	err = client.Call("systemd.Control", append([]string{machine}, args...), &out)
	fmt.Print(out)
	return err
}

// journalctl prints the output of units. It ignores all flags but -u and -n.
func journalctl(s site, machine string, args []string) error {
	var lines []string
	for i, arg := range args {
		if i > 0 && args[i-1] == "-u" {
			text, err := os.ReadFile(s.journal(machine, arg))
			if err != nil {
				return err
			}
			lines = slices.AppendSeq(lines, strings.Lines(string(text)))
		}
	}

	if i := slices.Index(args, "-n"); i >= 0 && i+1 < len(args) {
		n, err := strconv.Atoi(args[i+1])
		if err != nil {
			return err
		}
		lines = lines[max(0, len(lines)-n):]
	}

	fmt.Print(strings.Join(lines, ""))
	return nil
}

package setup

import (
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/security/authority"
)

// formerSuffix is added to the name of a file that a conversion has replaced. The file stays, because
// it may have the user's comments.
const formerSuffix = ".old"

// conversion gives the folder of a host the other layout, with the same settings, certificates, ports
// and data directories.
type conversion struct {
	change
	before, after host
	dropped       []string // settings of the log that the new file cannot have
}

func convert(con *command.Console, format *command.Format, dir string, o options) error {
	c, err := readCluster(dir)
	if err != nil {
		return err
	}

	name := strings.ToLower(o.convert)
	i := slices.IndexFunc(c.hosts, named(name))
	switch {
	case i < 0:
		return notMet("--convert %s is not one of the hosts in %s: %s", name, dir, joinNames(c.hosts, ", "))
	case o.separateRoles && c.hosts[i].SeparateRoles:
		return notMet("the folder of %s has separate roles already", name)
	case !o.separateRoles && !c.hosts[i].SeparateRoles:
		return notMet("the folder of %s is for one process already: to go back, add --separate-roles", name)
	}

	cv := conversion{change: change{cluster: c}, before: c.hosts[i], after: c.hosts[i]}
	cv.after.SeparateRoles = o.separateRoles
	files, err := cv.translate()
	if err != nil {
		return err
	}
	if err := cv.write(files); err != nil {
		return err
	}

	if len(cv.dropped) > 0 {
		con.Notef("one process has one log, which takes the store's settings, so these are left out: %s", strings.Join(cv.dropped, ", "))
	}
	return con.PrintResult(format, map[string][]host{"hosts": {cv.after}}, func() { cv.print(con) })
}

// translate returns the new files: those of the templates, changed until they have the present values.
func (cv *conversion) translate() (configuration, error) {
	present := make(map[authority.Role]map[key]any)
	for _, role := range cv.before.roles() {
		var err error
		if present[role], err = cv.readSection(cv.before.Name, cv.before.section(role)); err != nil {
			return nil, command.Usage(err)
		}
	}
	if present[authority.Store][memoryKey] != nil {
		return nil, notMet("separate roles have no %s: in %s, replace it with store.storage.memory-limit and gateway.gateway.memory-limit",
			memoryKey, cv.path(cv.before.Name, serverconfig.File))
	}

	cv.isNew = present[authority.Scheduler][foundersKey] != nil // selects the template's part for the first schedulers
	v := cv.valuesFor(cv.after)
	v.EtcdPorts = nil // the host keeps its own, and gets no other host's
	files, err := newConfiguration(v)
	if err != nil {
		return nil, err
	}

	for _, role := range cv.after.roles() {
		s := cv.after.section(role)
		written, err := writtenValues(v, role)
		if err != nil {
			return nil, err
		}
		for k := range written {
			if present[role][k] == nil {
				files[s.file] = files[s.file].remove(s.key(k))
			}
		}

		for _, k := range sortedKeys(present[role]) {
			switch value := present[role][k]; {
			case reflect.DeepEqual(value, written[k]):
			case s.holds(k):
				encoded, err := tomlValue(value)
				if err != nil {
					return nil, usage("%s: %v", cv.before.section(role).describe(k), err)
				}
				files.set(s, k, encoded)
			case !reflect.DeepEqual(value, present[authority.Store][k]):
				cv.dropped = append(cv.dropped, cv.before.section(role).describe(k))
			}
		}
	}
	return files, nil
}

// write begins with the list of services. The folder has its new layout only when server.toml has come
// or gone, so the same command completes an interrupted run.
func (cv *conversion) write(files configuration) error {
	w := writer{change: &cv.change}
	if err := w.writeTemplate(cv.after, servicesFile); err != nil {
		return err
	}
	if err := cv.writeConfiguration(cv.after, files); err != nil {
		return err
	}

	for _, name := range cv.before.files() {
		if err := os.Rename(cv.path(cv.before.Name, name), cv.path(cv.before.Name, name+formerSuffix)); err != nil {
			return err
		}
	}
	return nil
}

func (cv *conversion) print(con *command.Console) {
	name := cv.after.Name
	con.Printf("Wrote %s in %s. The former configuration is in the files that end in %s.\n",
		strings.Join(cv.after.files(), ", "), cv.path(name), formerSuffix)

	if cv.after.isLoopback() {
		con.Printf("\nStop the servers of %s, which jobs -l lists, and start the new ones:\n", name)
		cv.printProcesses(con, cv.after)
		return
	}

	ssh := "ssh root@" + name + " "
	var steps []string
	if !cv.after.SeparateRoles {
		// This fails while the host has a release without that command, and nothing has stopped by then.
		steps = append(steps, ssh+"flotilla server --check-config --config /dev/stdin <"+cv.argument(name, serverconfig.File))
	}
	steps = append(steps, "flotilla host can-stop "+name+" --wait --client-dir "+cv.argument(adminFolder))
	for _, file := range slices.Backward(cv.before.files()) { // in the order in which flotilla server stops them
		steps = append(steps, ssh+"systemctl disable --now flotilla-"+strings.TrimSuffix(file, ".toml"))
	}
	if cv.after.SeparateRoles {
		steps = append(steps, ssh+"rm "+hostConfigDir+"/"+serverconfig.File)
	}
	steps = append(steps, "scp -r "+cv.argument(name)+"/* root@"+name+":"+hostConfigDir+"/",
		ssh+"systemctl enable --now --no-block $(cat "+cv.argument(name, servicesFile)+")")

	con.Printf("\nRepeat for the new services what you have changed with systemctl edit. Then change the host:\n  %s\n",
		strings.Join(steps, " &&\n    "))
}

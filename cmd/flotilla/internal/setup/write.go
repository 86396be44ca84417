package setup

import (
	"errors"
	"os"
	"path"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/clientdir"
)

// writer carries out a change, and remembers what it has created.
type writer struct {
	*change
	created []string
}

// write creates all files of a change. After an error it removes them again.
func (ch *change) write() error {
	w := writer{change: ch}
	err := w.writeAll()
	if err != nil {
		for _, path := range w.created {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

func (w *writer) writeAll() error {
	if w.isNew {
		if err := w.writeAdmin(); err != nil {
			return err
		}
	}
	for _, h := range w.added {
		if err := w.writeHost(h); err != nil {
			return err
		}
	}
	if w.backupHost != "" {
		if err := w.writeBackup(); err != nil {
			return err
		}
	}

	// The list of services comes last, so that nobody starts an incomplete folder.
	for _, h := range w.changed() {
		if err := w.writeTemplate(h, servicesFile); err != nil {
			return err
		}
	}

	if w.retired.Name == "" {
		return nil
	}
	return atomicfile.Write(w.path(w.retired.Name, replacedFile), []byte("by "+w.added[0].Name+"\n"), 0o644)
}

func (w *writer) writeAdmin() error {
	if err := w.authority().InitForHosts(certificateLife); err != nil {
		return err
	}
	w.created = append(w.created, w.path(adminFolder))
	return clientdir.Write(w.path(adminFolder), w.clientSettings(""))
}

func (w *writer) writeHost(h host) error {
	if err := os.Mkdir(w.path(h.Name), 0o700); err != nil {
		return err
	}
	w.created = append(w.created, w.path(h.Name))

	if err := w.writeTemplate(h, hostFile); err != nil {
		return err
	}
	for _, role := range h.roles() {
		if err := w.authority().Add(path.Join(h.Name, string(role)), role, []string{h.Name}, certificateLife); err != nil {
			return err
		}
		if err := w.writeTemplate(h, string(role)+".toml"); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) writeTemplate(h host, name string) error {
	text, err := render(name, w.valuesFor(h))
	if err != nil {
		return err
	}
	return atomicfile.Write(w.path(h.Name, name), text, 0o644)
}

func (w *writer) writeBackup() error {
	text, err := w.backupSettings()
	if err != nil {
		return err
	}

	if err := w.addClient(path.Join(w.backupHost, backupUser), ""); err != nil {
		return err
	}
	file := w.path(w.backupHost, backupFile)
	w.created = append(w.created, w.path(w.backupHost, backupUser), file)
	return atomicfile.Write(file, text, 0o600) // users add credentials
}

// backupSettings returns the content of backup.env. A job that moves keeps what the user has added.
func (w *writer) backupSettings() ([]byte, error) {
	if w.backupURL == "" {
		return os.ReadFile(w.path(w.retired.Name, backupFile))
	}
	return render(backupFile, w.backupURL)
}

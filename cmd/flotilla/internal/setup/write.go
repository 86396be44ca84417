package setup

import (
	"errors"
	"os"
	"path"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/security/authority"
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
	if err := w.writeBackup(); err != nil {
		return err
	}
	if err := w.writeStandby(); err != nil {
		return err
	}

	for _, h := range w.renamed {
		if err := w.addDNSName(h); err != nil {
			return err
		}
	}

	if err := w.writePair(); err != nil {
		return err
	}

	// The list of services comes last, so that nobody starts an incomplete folder.
	for _, h := range w.changed() {
		if err := w.writeTemplate(h, servicesFile); err != nil {
			return err
		}
	}

	if w.retired.Name != "" {
		if err := w.markReplaced(w.retired.Name, "by "+w.added[0].Name); err != nil {
			return err
		}
	}

	return errors.Join(w.markMoved(w.backup), w.markMoved(w.standby))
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
		if err := w.writeCertificate(h, role); err != nil {
			return err
		}
	}

	files, err := w.configuration(h)
	if err != nil {
		return err
	}
	return w.writeConfiguration(h, files)
}

func (w *writer) writeCertificate(h host, role authority.Role) error {
	names, err := w.certificateNames(h, role)
	if err != nil {
		return err
	}
	return w.authority().Add(path.Join(h.Name, string(role)), role, names, certificateLife)
}

func (w *writer) writeTemplate(h host, name string) error {
	text, err := render(name, w.valuesFor(h))
	if err != nil {
		return err
	}
	return atomicfile.Write(w.path(h.Name, name), text, 0o644)
}

func (w *writer) writeBackup() error {
	if w.backup.host != "" {
		if err := w.addJob(w.backup); err != nil {
			return err
		}
	}

	if !w.setsEncryption() {
		return nil
	}
	return editFile(w.path(backupJob.hostAmong(w.hosts), backupFile), w.withBackupKeys)
}

package caller

import (
	"errors"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/security"
)

// OwnRevocation returns an error that should end the process if err says that the certificate in
// the process's files is revoked, and otherwise nil.
//
// It compares the serial number, because err may concern a scheduler that has forwarded the call,
// or a connection from before a renewal. Both can pass.
func OwnRevocation(err error, files *security.TLS) error {
	if err == nil || files == nil {
		return nil
	}

	own, readErr := security.ReadCertificates(files.CertPath)
	if readErr != nil {
		return nil
	}
	serial := own[0].SerialNumber.Text(16)
	if !strings.Contains(err.Error(), phrase.Revoked(serial)) {
		return nil
	}
	return &ownRevocation{serial}
}

// IsOwnRevocation reports whether err is, or wraps, a result of OwnRevocation.
func IsOwnRevocation(err error) bool { return errors.As(err, new(*ownRevocation)) }

type ownRevocation struct{ serial string }

func (e *ownRevocation) Error() string {
	return phrase.Revoked(e.serial) + ", so this process cannot work in the cluster"
}

func (e *ownRevocation) Code() string { return errcode.PermissionDenied }

func (e *ownRevocation) Advice() string {
	return "if its host was removed, switch it off; otherwise renew the certificate, and start the process again"
}

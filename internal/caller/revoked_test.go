package caller_test

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

func TestOnlyItsOwnRevocationEndsAProcess(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, authority.Dir(dir).InitForHosts(time.Hour))
	files := &security.TLS{CertPath: filepath.Join(dir, "admin", "cert.pem")}
	own, err := security.ReadCertificates(files.CertPath)
	require.NoError(t, err)

	certificate := "certificate " + own[0].SerialNumber.Text(16)
	require.Error(t, caller.OwnRevocation(errors.New(certificate+" is revoked"), files))
	require.NoError(t, caller.OwnRevocation(errors.New(certificate+"0 is revoked"), files))
	require.NoError(t, caller.OwnRevocation(errors.New(certificate+" has expired"), files))
}

package security_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestExpiresSoonFollowsTheCertificateInUse(t *testing.T) {
	ca := securitytest.New(t)
	used := ca.Write(t, t.TempDir(), "store", -time.Hour, time.Minute)
	renewed := ca.Write(t, t.TempDir(), "store", -time.Minute, time.Hour)
	expiresSoon := used.Internal().ExpiresSoon()
	now := time.Now()
	soon := func() bool {
		now = now.Add(time.Second)
		own, _ := expiresSoon(now)
		return !own.IsZero()
	}
	replace := func(path, with string) {
		require.NoError(t, os.Rename(with, path))
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(time.Minute)))
	}
	require.True(t, soon())
	replace(used.CertPath, renewed.CertPath)
	require.True(t, soon(), "without its key, the new certificate is not used")
	replace(used.KeyPath, renewed.KeyPath)
	require.False(t, soon())
}

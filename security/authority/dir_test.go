package authority

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
)

func TestOnlyTheOwnerReadsKeysAndOnlyServersServe(t *testing.T) {
	d := Dir(filepath.Join(t.TempDir(), "certs"))
	require.NoError(t, d.Init([]string{"kv.example"}, time.Hour))
	keys := []string{d.KeyPath()}
	for _, role := range Roles {
		files := d.Config(string(role))
		keys = append(keys, files.KeyPath)
		require.NoError(t, files.Internal().CheckUse(time.Now(), security.Use{Dials: true}))
		require.Equal(t, role.Serves(), files.Internal().CheckUse(time.Now(), security.Use{Hosts: []string{"kv.example"}}) == nil, role)
		c, err := d.Certificate(string(role))
		require.NoError(t, err)
		require.False(t, c.IsCA)
		if !role.Serves() {
			require.NotContains(t, c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
		}
		public, err := os.ReadFile(files.CAPath)
		require.NoError(t, err)
		require.NotContains(t, string(public), "PRIVATE")
	}
	for _, key := range keys {
		info, err := os.Stat(key)
		require.NoError(t, err)
		require.True(t, runtime.GOOS == "windows" || info.Mode() == 0o600, "%s has mode %v", key, info.Mode())
	}
}

func TestOnlyOneOfSeveralCommandsCreatesTheAuthority(t *testing.T) {
	for range 20 {
		dir := Dir(t.TempDir())
		var created atomic.Int32
		var commands sync.WaitGroup
		for range 4 {
			commands.Go(func() {
				if dir.InitForHosts(time.Hour) == nil {
					created.Add(1)
				}
			})
		}
		commands.Wait()
		require.EqualValues(t, 1, created.Load())
	}
}

func TestNoCertificateOutlivesItsAuthority(t *testing.T) {
	d := Dir(t.TempDir())
	expiring := func(in time.Duration) *Authority {
		a, err := New("old", time.Now().Add(-24*time.Hour), time.Now().Add(in))
		require.NoError(t, err)
		require.NoError(t, write(d.KeyPath(), a.key, a.trusted...))
		return a
	}
	a := expiring(time.Hour)
	require.NoError(t, d.Add("app", Client, nil, MaxLife))
	c, err := d.Certificate("app")
	require.NoError(t, err)
	require.Equal(t, a.trusted[0].NotAfter, c.NotAfter)

	expiring(-time.Hour)
	require.ErrorContains(t, d.Renew([]string{"app"}, time.Hour), "the authority has expired")
	require.NoError(t, d.Rotate())
	require.NoError(t, d.Renew([]string{"app"}, time.Hour))
}

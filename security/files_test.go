package security_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// change rewrites a file.
func change(t *testing.T, path string, how func([]byte) []byte) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, how(text), 0o600))
}

func TestFilesAsUsersHaveThem(t *testing.T) {
	ca := securitytest.New(t)
	block := func(kind string, der []byte, err error) []byte {
		require.NoError(t, err)
		return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	}
	mark := func(text []byte) []byte { return append([]byte("\xef\xbb\xbf"), text...) }
	windows := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")) }
	described := func(text []byte) []byte {
		return append([]byte("Bag Attributes\n    friendlyName: store-1\nsubject=CN = store\n"), text...)
	}
	for name, how := range map[string]func(security.TLS){
		"as they are": func(security.TLS) {},
		"lines of Windows": func(c security.TLS) {
			for _, path := range []string{c.CAPath, c.CertPath, c.KeyPath} {
				change(t, path, windows)
			}
		},
		"byte order mark": func(c security.TLS) {
			for _, path := range []string{c.CAPath, c.CertPath, c.KeyPath} {
				change(t, path, func(text []byte) []byte { return mark(windows(text)) })
			}
		},
		"text before the blocks": func(c security.TLS) {
			for _, path := range []string{c.CAPath, c.CertPath, c.KeyPath} {
				change(t, path, described)
			}
		},
		"SEC 1": func(c security.TLS) {
			change(t, c.KeyPath, func(text []byte) []byte {
				old, _ := pem.Decode(text)
				key, err := x509.ParsePKCS8PrivateKey(old.Bytes)
				require.NoError(t, err)
				der, err := x509.MarshalECPrivateKey(key.(*ecdsa.PrivateKey))
				return block("EC PRIVATE KEY", der, err)
			})
		},
		"parameters before the key": func(c security.TLS) {
			change(t, c.KeyPath, func(text []byte) []byte {
				return append(block("EC PARAMETERS", []byte{6, 8, 42, 134, 72, 206, 61, 3, 1, 7}, nil), text...)
			})
		},
		"certificate and key in one file": func(c security.TLS) {
			key, err := os.ReadFile(c.KeyPath)
			require.NoError(t, err)
			change(t, c.CertPath, func(text []byte) []byte { return append(key, text...) })
			change(t, c.KeyPath, func([]byte) []byte { both, _ := os.ReadFile(c.CertPath); return both })
		},
		"the authority after the certificate": func(c security.TLS) {
			authority, err := os.ReadFile(c.CAPath)
			require.NoError(t, err)
			change(t, c.CertPath, func(text []byte) []byte { return append(text, authority...) })
		},
		"two authorities": func(c security.TLS) {
			other, err := os.ReadFile(securitytest.New(t).Write(t, t.TempDir(), "x", 0, time.Hour).CAPath)
			require.NoError(t, err)
			change(t, c.CAPath, func(text []byte) []byte { return append(other, text...) })
		},
	} {
		files := ca.Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
		how(files)
		require.NoError(t, files.Validate(), name)
		require.NoError(t, files.Internal().CheckUse(time.Now(), security.Use{Dials: true, Hosts: []string{"127.0.0.1"}}), name)
		require.NoError(t, call(t, serve(t, &files, guard.Anyone, nil), credentialsOf(t, files)), name)
	}
}

func TestWhatIsWrongWithAFileIsSaid(t *testing.T) {
	ca := securitytest.New(t)
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	ecKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	ec, err := x509.MarshalECPrivateKey(ecKey)
	require.NoError(t, err)
	key := func(b pem.Block) func(security.TLS) {
		return func(c security.TLS) { change(t, c.KeyPath, func([]byte) []byte { return pem.EncodeToMemory(&b) }) }
	}
	for want, how := range map[string]func(security.TLS){
		"key-path: %key%: is not the key of cert-path": key(pem.Block{Type: "EC PRIVATE KEY", Bytes: ec}),
		"is not the key of cert-path":                  key(pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)}),
		"is encrypted with a passphrase":               key(pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("secret")}),
		"key without one, with openssl pkey": key(pem.Block{Type: "RSA PRIVATE KEY", Bytes: []byte("secret"), Headers: map[string]string{
			"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-128-CBC,00"}}),
		`"OPENSSH PRIVATE KEY" in it is no`: key(pem.Block{Type: "OPENSSH PRIVATE KEY", Bytes: []byte("openssh-key-v1")}),
		"has no private key in it": func(c security.TLS) {
			change(t, c.KeyPath, func([]byte) []byte { b, _ := os.ReadFile(c.CAPath); return b })
		},
		"cert-path: %cert%: has no certificate in it": func(c security.TLS) {
			change(t, c.CertPath, func([]byte) []byte { b, _ := os.ReadFile(c.KeyPath); return b })
		},
		"cert-path: %cert%: certificate 2 in it (certificate \"CN=store\"": func(c security.TLS) {
			authority, err := os.ReadFile(c.CAPath)
			require.NoError(t, err)
			change(t, c.CertPath, func(text []byte) []byte { return append(authority, text...) })
		},
		"ca-path: %ca%: has no PEM block": func(c security.TLS) {
			change(t, c.CAPath, func(text []byte) []byte { b, _ := pem.Decode(text); return b.Bytes })
		},
		"ca-path: %ca%: has no PEM block (-----BEGIN ...): save the file as UTF-8": func(c security.TLS) {
			change(t, c.CAPath, func([]byte) []byte { return []byte("\xff\xfe-\x00") })
		},
		"ca-path: %ca%: no such file or directory": func(c security.TLS) { require.NoError(t, os.Remove(c.CAPath)) },
	} {
		files := ca.Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
		how(files)
		for place, path := range map[string]string{"%ca%": files.CAPath, "%cert%": files.CertPath, "%key%": files.KeyPath} {
			want = string(bytes.ReplaceAll([]byte(want), []byte(place), []byte(path)))
		}
		err := files.Validate()
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}

	t.Chdir(t.TempDir())
	here, err := os.Getwd()
	require.NoError(t, err)
	relative := security.TLS{CAPath: "ca.pem", CertPath: filepath.Join("certs", "cert.pem"), KeyPath: "key.pem"}
	require.ErrorContains(t, relative.Validate(), "cert-path: "+filepath.Join("certs", "cert.pem")+": no such file or directory (relative to "+here)
	require.Len(t, security.BadFiles(relative.Validate()), 3, "all are told")
}

// What others refuse is found before they do.
func TestCheckSaysWhatOthersWillRefuse(t *testing.T) {
	ca, hour := securitytest.New(t), time.Hour
	use := security.Use{Dials: true, Hosts: []string{"127.0.0.1"}}
	for want, files := range map[string]security.TLS{
		"":                                      ca.Write(t, t.TempDir(), "store", -hour, hour),
		"has expired on":                        ca.Write(t, t.TempDir(), "store", -2*hour, -hour),
		"is not valid before":                   ca.Write(t, t.TempDir(), "store", hour/2, hour),
		"is not for 127.0.0.1 but for a.b, c.d": ca.Write(t, t.TempDir(), "store", -hour, hour, "a.b", "c.d"),
		"is not signed by an authority in ca-path": func() security.TLS {
			files := ca.Write(t, t.TempDir(), "store", -hour, hour)
			files.CAPath = securitytest.New(t).Write(t, t.TempDir(), "x", -hour, hour).CAPath
			return files
		}(),
	} {
		require.NoError(t, files.Validate(), "a server starts, and reads the files again")
		err := files.Internal().CheckUse(time.Now(), use)
		if want == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, `cert-path: `+files.CertPath+`: certificate "CN=store", serial `)
	}
	good := ca.Write(t, t.TempDir(), "store", -hour, 3*hour)
	require.ErrorContains(t, good.Internal().CheckUse(time.Now().Add(2*hour), use), `is signed by certificate "CN=authority"`)
}

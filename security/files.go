package security

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// BadFile describes a fault of a file that the configuration names.
type BadFile struct {
	Key  string // of the section security; empty for another file
	Path string
	Why  string // the fault and its remedy
}

func (e *BadFile) Error() string {
	if e.Key == "" {
		return e.What()
	}
	return e.Key + ": " + e.What()
}

// What returns the error without its key.
func (e *BadFile) What() string {
	if e.Path == "" {
		return e.Why
	}
	return e.Path + ": " + e.Why
}

// material is one consistent reading of the files.
type material struct {
	authorities *x509.CertPool
	trusted     []*x509.Certificate // the same
	bothSites   *x509.CertPool      // authorities, and those of pair-ca-path
	certificate tls.Certificate     // ours; Leaf is set
	chain       []*x509.Certificate // the certificates after it in its file
}

// load reads the files. Its error joins a BadFile for each that cannot be used.
func (t *TLS) load() (*material, error) {
	if err := t.complete(); err != nil {
		return nil, err
	}
	m := &material{authorities: x509.NewCertPool()}
	var badCA, badCert, badKey error
	if m.trusted, badCA = readCertificates("ca-path", t.CAPath); badCA == nil {
		for _, c := range m.trusted {
			m.authorities.AddCert(c)
		}
	}
	certificates, badCert := readCertificates("cert-path", t.CertPath)
	key, badKey := readKey("key-path", t.KeyPath)
	if badCert == nil && badKey == nil {
		badKey = t.match(key, certificates)
	}
	if err := errors.Join(badCA, badCert, badKey, t.loadPair(m)); err != nil {
		return nil, err
	}
	m.certificate = tls.Certificate{PrivateKey: key, Leaf: certificates[0]}
	for _, c := range certificates {
		m.certificate.Certificate = append(m.certificate.Certificate, c.Raw)
	}
	m.chain = certificates[1:]
	return m, nil
}

// complete refuses a configuration that names some of the files only.
func (t *TLS) complete() error {
	var given, missing []string
	for _, f := range [][2]string{{"ca-path", t.CAPath}, {"cert-path", t.CertPath}, {"key-path", t.KeyPath}} {
		if f[1] == "" {
			missing = append(missing, f[0])
		} else {
			given = append(given, f[0])
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &BadFile{Key: given[0], Why: "needs " + strings.Join(missing, " and ") + " as well"}
}

// ReadCertificates returns the certificates in a PEM file, at least one.
func ReadCertificates(path string) ([]*x509.Certificate, error) { return readCertificates("", path) }

// ReadKey returns the first private key in a PEM file.
func ReadKey(path string) (crypto.Signer, error) { return readKey("", path) }

// readText reads a file of PEM blocks. Such files may begin with a byte order mark and have
// lines that end as on Windows, and text between the blocks.
func readText(key, path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	var failed *fs.PathError
	switch {
	case errors.As(err, &failed):
		why := failed.Err.Error()
		if dir, err := os.Getwd(); err == nil && !filepath.IsAbs(path) {
			why += " (relative to " + dir + ", where the process was started)"
		}
		return nil, &BadFile{key, path, why}
	case err != nil:
		return nil, &BadFile{key, path, err.Error()}
	}
	text = bytes.TrimPrefix(text, []byte("\xef\xbb\xbf"))
	if block, _ := pem.Decode(text); block == nil {
		return nil, &BadFile{key, path, "has no PEM block (-----BEGIN ...): save the file as UTF-8, " +
			"or convert DER with openssl x509 -inform der, and PKCS#12 with openssl pkcs12"}
	}
	return text, nil
}

func readCertificates(key, path string) (all []*x509.Certificate, err error) {
	text, err := readText(key, path)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		switch c, broken := x509.ParseCertificate(block.Bytes); {
		case broken == nil:
			all = append(all, c)
		case key == "ca-path":
			err = broken // a bundle may contain unparsable certificates that are not needed
		default:
			return nil, &BadFile{key, path, fmt.Sprintf("certificate %d in it cannot be read: %v", len(all)+1, broken)}
		}
	}
	switch {
	case len(all) > 0:
		return all, nil
	case err != nil:
		return nil, &BadFile{key, path, fmt.Sprintf("the certificate in it cannot be read: %v", err)}
	}
	return nil, &BadFile{key, path, "has no certificate in it"}
}

// readKey reads the first private key of a file, which must not be open to every user.
func readKey(setting, path string) (crypto.Signer, error) {
	bad := func(format string, args ...any) error {
		return &BadFile{setting, path, fmt.Sprintf(format, args...)}
	}
	text, err := readText(setting, path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err == nil && runtime.GOOS != "windows" && info.Mode().Perm()&0o007 != 0 {
		return nil, bad("readable by every user (mode %s): run chmod 600 on it", fs.FormatFileInfo(info)[:10])
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") {
			continue
		}
		if block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, bad("is encrypted with a passphrase: save the key without one, with openssl pkey -in FILE -out NEWFILE")
		}
		key, err := parseKey(block.Bytes)
		if err != nil {
			return nil, bad("the block %q in it is no RSA, ECDSA or Ed25519 key of PKCS#8, PKCS#1 or SEC 1", block.Type)
		}
		return key, nil
	}
	return nil, bad("has no private key in it")
}

func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		if signer, ok := key.(crypto.Signer); ok {
			return signer, nil
		}
		return nil, errors.New("a key that does not sign")
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	return x509.ParseECPrivateKey(der)
}

// match refuses a key that is not that of the first certificate.
func (t *TLS) match(key crypto.Signer, certificates []*x509.Certificate) error {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	for i, c := range certificates {
		switch {
		case !ok || !public.Equal(c.PublicKey):
		case i == 0:
			return nil
		default:
			return &BadFile{"cert-path", t.CertPath, fmt.Sprintf("certificate %d in it (%s) is that of key-path: put it first, followed by its issuers", i+1, nameOf(c))}
		}
	}
	return &BadFile{"key-path", t.KeyPath, fmt.Sprintf("is not the key of cert-path %s (%s)", t.CertPath, nameOf(certificates[0]))}
}

// BadFiles returns each BadFile in an error of Validate or CheckUse.
func BadFiles(err error) (all []*BadFile) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			all = append(all, BadFiles(err)...)
		}
		return all
	}
	if bad, ok := err.(*BadFile); ok {
		all = append(all, bad)
	}
	return all
}

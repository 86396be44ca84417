package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/security"
)

// Authority signs certificates.
type Authority struct {
	key     crypto.Signer
	trusted []*x509.Certificate // its own, then those that it replaces
}

// New makes an authority that is valid between two times.
func New(name string, from, to time.Time) (*Authority, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: to,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	c, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Authority{key, []*x509.Certificate{c}}, nil
}

// Request describes a certificate.
type Request struct {
	Subject  pkix.Name
	Hosts    []string // names and addresses; without any, the certificate cannot serve
	From, To time.Time
}

// Issue writes a new key, its certificate and the trusted authorities to Files(dir). It replaces
// files that exist.
func (a *Authority) Issue(dir string, r Request) error { return a.issue(dir, r, nil, nil) }

// issue chooses a random serial number if serial is nil. The holder also trusts the other authorities.
func (a *Authority) issue(dir string, r Request, serial *big.Int, others []*x509.Certificate) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: r.Subject, NotBefore: r.From, NotAfter: r.To, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if len(r.Hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	c, err := sign(template, a.trusted[0], key.Public(), a.key)
	if err != nil {
		return err
	}
	files := Files(dir)
	if err := write(files.CAPath, nil, slices.Concat(a.trusted, others)...); err != nil {
		return err
	}
	if err := write(files.KeyPath, key); err != nil {
		return err
	}
	return write(files.CertPath, nil, c)
}

// Files returns the configuration that names the files of one process in dir.
func Files(dir string) security.TLS {
	return security.TLS{CAPath: filepath.Join(dir, "ca.pem"), CertPath: filepath.Join(dir, "cert.pem"), KeyPath: filepath.Join(dir, "key.pem")}
}

func newKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func sign(template, issuer *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// write replaces a PEM file, so that a reader sees all of the old one or all of the new one. key
// may be nil.
func write(path string, key crypto.Signer, certificates ...*x509.Certificate) error {
	var text []byte
	mode := os.FileMode(0o644)
	if key != nil {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return err
		}
		text, mode = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600
	}
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return atomicfile.Write(path, text, mode)
}

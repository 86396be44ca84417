package containers

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The module with cert-manager's definition of a Certificate. Nothing of it is compiled.
const (
	certManagerModule = "github.com/cert-manager/cert-manager@v1.19.1"
	certManagerSum    = "h1:Txh8L/nLWTDcb7ZnXuXbTe15BxQnLbLirXmbNk0fGgY="
)

// certificateSpec is the request in a Certificate.
type certificateSpec struct {
	SecretName, CommonName        string
	DNSNames, IPAddresses, Usages []string
}

func TestChartWithCertManager(t *testing.T) {
	needPrograms(t)
	module := downloadModule(t, certManagerModule, certManagerSum) // first outside the test's network

	withKubernetes(t, "kv", threeZones, func(r *release) {
		r.run("kubectl create namespace kv && kubectl create -f " + module + "/deploy/crds/cert-manager.io_certificates.yaml")
		r.run("kubectl wait --for condition=established crd/certificates.cert-manager.io")
		r.restrict()
		r.startIssuer()

		delete(r.values, "minReadySeconds") // this test has no rollout that the default would slow down
		r.addValues(installing)
		r.addValues("Use cert-manager")
		r.backUpToClaim()
		r.follow(installing)
		r.admin("(transactional) is healthy: 3 stores up", "status", "--check")
		r.admin(":8380", "app", "show", "kube")
		r.awaitFullBackup()
	})
}

// startIssuer stands in for cert-manager with an issuer of the type CA.
func (r *release) startIssuer() {
	authority := &x509.Certificate{
		Subject: pkix.Name{CommonName: "issuer"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	authorityKey, authorityPEM := r.sign(authority, authority, nil)

	const path = "/apis/cert-manager.io/v1/namespaces/kv/certificates"
	issued := make(map[string]bool)
	r.issue = func() {
		var list struct {
			Items []struct {
				Metadata metadata
				Spec     certificateSpec
			}
		}
		r.call(http.MethodGet, path, nil, &list)
		for _, c := range list.Items {
			if issued[c.Metadata.Name] {
				continue
			}
			issued[c.Metadata.Name] = true

			key, certificate := r.sign(c.Spec.template(), authority, authorityKey)
			der, err := x509.MarshalECPrivateKey(key)
			require.NoError(r.t, err)
			keyPEM := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})
			r.call(http.MethodPost, r.path("secrets"), fields{
				"metadata": fields{"name": c.Spec.SecretName},
				"data":     fields{"ca.crt": authorityPEM, "tls.crt": certificate, "tls.key": keyPEM},
			}, nil)
		}
	}
}

func (s certificateSpec) template() *x509.Certificate {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: s.CommonName}, DNSNames: s.DNSNames, KeyUsage: x509.KeyUsageDigitalSignature}
	for _, ip := range s.IPAddresses {
		c.IPAddresses = append(c.IPAddresses, net.ParseIP(ip))
	}
	purposes := map[string]x509.ExtKeyUsage{"server auth": x509.ExtKeyUsageServerAuth, "client auth": x509.ExtKeyUsageClientAuth}
	for _, usage := range s.Usages {
		if purpose, is := purposes[usage]; is {
			c.ExtKeyUsage = append(c.ExtKeyUsage, purpose)
		}
	}
	return c
}

// sign returns a new key and its certificate. Without the issuer's key, the new one signs.
func (r *release) sign(c, issuer *x509.Certificate, issuerKey *ecdsa.PrivateKey) (*ecdsa.PrivateKey, []byte) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(r.t, err)
	if issuerKey == nil {
		issuerKey = key
	}

	c.NotBefore, c.NotAfter = time.Now().Add(-time.Minute), time.Now().AddDate(0, 3, 0)
	der, err := x509.CreateCertificate(rand.Reader, c, issuer, key.Public(), issuerKey)
	require.NoError(r.t, err)
	return key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

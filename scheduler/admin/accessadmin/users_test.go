package accessadmin

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

// The next renewal would lock its holder out, who may be the last administrator.
func TestAFolderOfAnEarlierReleaseCannotBeSpared(t *testing.T) {
	c := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "admin"}}
	c.Issuer.CommonName = "Flotilla authority BGFGBEEC"
	_, err := AllExcept(c)
	require.ErrorContains(t, err, "flotilla cert add")

	c.Issuer.CommonName = "another authority"
	_, err = AllExcept(c)
	require.NoError(t, err)
}

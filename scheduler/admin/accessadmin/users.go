package accessadmin

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/security/authority"
)

// RevokedUser revokes the certificates of a person or an application, and their renewals.
type RevokedUser struct {
	// User is the name that flotilla cert add has given a client or an administrator, or else the
	// common name.
	User string `json:"user"`

	// Until is the time of the revocation. Folders that flotilla cert add creates later are valid.
	// The scheduler raises it to its own time.
	Until time.Time `json:"until,omitzero"`

	// ExceptSerial is a certificate that stays valid. ExceptCreated is when its folder was created,
	// by which its renewals are recognized.
	ExceptSerial  string    `json:"except_serial,omitempty"`
	ExceptCreated time.Time `json:"except_created,omitzero"`

	// Precaution means that the name seems to be new. It spares administrators. The scheduler
	// clears it if it knows of an earlier holder.
	Precaution bool `json:"precaution,omitempty"`
}

// Certificate is that of a client or an administrator.
type Certificate struct {
	User          string    `json:"user"` // as in RevokedUser
	Serial        string    `json:"serial"`
	Administrator bool      `json:"administrator"`
	Revoked       bool      `json:"revoked"`
	Expires       time.Time `json:"expires,omitzero"` // unknown behind a gateway of an earlier release
	LastSeen      time.Time `json:"last_seen"`
}

// AllExcept returns the revocation of all other certificates of a new certificate's user.
func AllExcept(certificate *x509.Certificate) (RevokedUser, error) {
	if certinfo.Renewed(certificate) {
		return RevokedUser{}, errcode.New(errcode.FailedPrecondition, "the certificate is a renewal, and its predecessors "+
			"would stay valid with it: delete its folder, and create a new one with flotilla cert add")
	}

	info := certinfo.Of(certificate)
	if info.Created == 0 && strings.HasPrefix(certificate.Issuer.CommonName, certinfo.AuthorityPrefix) {
		return RevokedUser{}, errcode.New(errcode.FailedPrecondition, "an earlier release has created the certificate's folder, "+
			"so its next renewal would be revoked: create a new folder with flotilla cert add")
	}

	r := RevokedUser{User: info.Holder, Until: time.Now(), ExceptSerial: certificate.SerialNumber.Text(16)}
	if info.Created != 0 {
		r.ExceptCreated = time.Unix(0, info.Created)
	}
	return r, nil
}

// RevokeUser revokes all certificates and tokens that a user has so far, and keeps its grants. It
// can be repeated. It fails and changes nothing while the cluster has a process of an earlier release.
func (c *Client) RevokeUser(ctx context.Context, user string) (*Access, json.RawMessage, error) {
	return c.Revoke(ctx, Request{Users: []RevokedUser{{User: user, Until: time.Now()}}})
}

// AdmitOnly revokes all certificates of a user but a new one and its renewals. Call it before the
// user gets a grant, because a grant is a sign of an earlier holder.
func (c *Client) AdmitOnly(ctx context.Context, certificate *x509.Certificate) (*Access, json.RawMessage, error) {
	r, err := AllExcept(certificate)
	if err != nil {
		return nil, nil, err
	}
	r.Precaution = certificate.Subject.CommonName != string(authority.Admin) // a precaution spares administrators

	return c.Revoke(ctx, Request{Users: []RevokedUser{r}})
}

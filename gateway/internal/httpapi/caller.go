package httpapi

import (
	"net/http"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/security/guard"
)

// Identify returns the caller of a request, unless its certificate or token is rejected.
func Identify(service *core.Service, r *http.Request) (caller.Identity, error) {
	who, err := service.Identify(r.Context(), caller.Identify(guard.HTTPCertificate(r)), secretOf(r))
	if err != nil {
		return who, err
	}
	return who, service.CheckCertificate(who)
}

func secretOf(r *http.Request) string {
	return core.Secret(r.Header.Get("Authorization"), r.Header.Get("Grpc-Metadata-Token")) // the latter is etcd's
}

// Challenge adds the header that the status 401 needs. RFC 6750, section 3.1, names an error only if
// the request has a token.
func Challenge(response http.Header, r *http.Request) {
	challenge := `Bearer realm="flotilla"`
	if secretOf(r) != "" {
		challenge += `, error="invalid_token"`
	}
	response.Set("WWW-Authenticate", challenge)
}

// Refuse responds with an error of Identify, on a route that New does not serve.
func Refuse(w http.ResponseWriter, r *http.Request, err error) {
	x := &exchange{handler: &handler{Options: Options{ClientTimeout: defaultClientTimeout}}, w: w, r: r}
	x.fail(describe(err))
}

package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	setKeys            = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"
	maxCredentialBytes = 1 << 20
)

// source is the one provider of the library that applies. The library's chain is of no use: after
// a failure it goes on to another identity, and in the end to anonymous requests.
type source struct {
	name, advice string // name completes "the credentials from"
	provider     credentials.Provider
	client       *http.Client
	retries      int
	invalid      error                  // if set, the provider is never asked
	instead      error                  // if set, it replaces the provider's errors
	secret       atomic.Pointer[string] // the latest secret key, to keep it out of messages

	credentials.Expiry // these two are guarded by the lock of credentials.Credentials
	keys               credentials.Value
}

// chooseSource returns the first source that is configured, in the order of AWS's SDKs. Each IAM
// provider chooses its protocol by the same variables. profileFile is readProfile's onlyFile.
func chooseSource(profile map[string]string, profileFile, region string, web http.RoundTripper) *source {
	direct := &http.Transport{DialContext: dial, DisableKeepAlives: true} // a proxy would return its own machine's credentials
	s := &source{client: credentialClient(web, 30*time.Second)}
	switch {
	case os.Getenv("AWS_ACCESS_KEY_ID") != "", os.Getenv("AWS_SECRET_ACCESS_KEY") != "":
		s.name, s.advice, s.provider = "the environment", setKeys, &credentials.EnvAWS{}
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		s.name, s.advice = "the web identity", "check AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and the role's trust policy"
		endpoint := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), awsEndpoint("sts", region))
		s.provider, s.retries = &credentials.IAM{Endpoint: endpoint}, 4
	case os.Getenv("AWS_PROFILE") != "", cmp.Or(profile["aws_access_key_id"], profile["aws_secret_access_key"],
		profile["credential_process"], profile["role_arn"], profile["sso_role_name"]) != "":
		s.name, s.provider = "the profile "+cmp.Or(os.Getenv("AWS_PROFILE"), "default"), &credentials.FileAWSCredentials{Filename: profileFile}
		s.advice = "aws_access_key_id and aws_secret_access_key in the profile, or a credential_process with an argument and without quotes"
		s.instead = errors.New("a key is missing, a line is malformed, or its credential_process failed") // the library quotes the line
		if profile["role_arn"] != "" || profile["sso_role_name"] != "" && profile["aws_access_key_id"] == "" {
			s.invalid = errors.New("role_arn and single sign-on are not supported in a profile")
		} else if strings.Contains(s.name, ".") && profile["aws_access_key_id"] == "" { // the library gives a.b the keys of a
			s.invalid = errors.New("a profile with a dot in its name must hold its own keys")
		}
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		s.name, s.advice = "the container's agent", "check the role of the task or the pod, or "+setKeys
		endpoint, err := containerEndpoint()
		s.provider, s.invalid, s.client, s.retries = &credentials.IAM{Endpoint: endpoint}, err, credentialClient(direct, 10*time.Second), 2
	default: // its limits are low, because every machine without credentials waits for it
		s.name, s.advice = "the environment, a profile or the instance's role", setKeys+"; on EC2, attach a role, and allow a container two hops"
		s.provider = &credentials.IAM{Endpoint: strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")}
		s.client, s.retries = credentialClient(direct, time.Second), 1
		if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") { // the library ignores it
			s.invalid = errors.New("AWS_EC2_METADATA_DISABLED turns the instance's role off")
		}
	}
	return s
}

// containerEndpoint returns the agent's URL. Secrets must not cross a network without TLS.
func containerEndpoint() (string, error) {
	endpoint := os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	if path := os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path != "" {
		endpoint = credentials.DefaultECSRoleEndpoint + path
	}
	if u, err := url.Parse(endpoint); err == nil {
		ip, _ := netip.ParseAddr(u.Hostname())
		local := []string{"localhost", "169.254.170.2", "169.254.170.23", "fd00:ec2::23"}
		if u.Scheme == "https" || ip.IsLoopback() || slices.Contains(local, u.Hostname()) {
			return endpoint, nil
		}
	}
	return "", errors.New("AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, a loopback address, or the agent of ECS or EKS")
}

func (s *source) IsExpired() bool { return !s.keys.Expiration.IsZero() && s.Expiry.IsExpired() }

func (s *source) Retrieve() (credentials.Value, error) { return s.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext keeps the old credentials while they are valid and a renewal fails.
func (s *source) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	keys, err := s.fetch()
	for n := 0; err != nil && s.invalid == nil && n < s.retries; n++ {
		<-time.After(minio.DefaultRetryUnit << n)
		keys, err = s.fetch()
	}
	if err == nil {
		s.keys = keys
		s.secret.Store(&keys.SecretAccessKey)
	} else if time.Now().After(s.keys.Expiration) {
		return keys, badSetting{problem{fmt.Sprintf("no credentials for S3 from %s: %s", s.name, printable(err.Error())), s.advice}}
	}
	s.SetExpiration(s.keys.Expiration, credentials.DefaultExpiryWindow)
	return s.keys, nil
}

func (s *source) fetch() (keys credentials.Value, err error) {
	if s.invalid != nil {
		return keys, s.invalid
	}
	keys, err = s.provider.RetrieveWithCredContext(&credentials.CredContext{Client: s.client})
	keys.SessionToken = strings.TrimSpace(keys.SessionToken)
	keys.AccessKeyID, keys.SecretAccessKey = strings.TrimSpace(keys.AccessKeyID), strings.TrimSpace(keys.SecretAccessKey)
	switch cause := err.(type) {
	case credentials.ErrorResponse: // its message may repeat the token
		err = errors.New("the token service responds with " + cmp.Or(cause.STSError.Code, "an error"))
	case *url.Error: // the URL may contain a secret
		err = cause.Err
	case nil:
		if keys.AccessKeyID != "" && keys.SecretAccessKey != "" {
			return keys, nil
		}
		err = errors.New("the access key or the secret key is missing")
	}
	return keys, cmp.Or(s.instead, err)
}

// credentialClient follows no redirect, which would take a token to a host that the user has not named.
func credentialClient(base http.RoundTripper, timeout time.Duration) *http.Client {
	return &http.Client{Transport: bounded{base}, Timeout: timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// bounded limits the size of a provider's responses.
type bounded struct{ base http.RoundTripper }

func (b bounded) RoundTrip(req *http.Request) (*http.Response, error) {
	if token := req.Header.Get("Authorization"); token != "" { // the library keeps the line end of a token's file
		req = req.Clone(req.Context())
		req.Header.Set("Authorization", strings.TrimSpace(token))
	}
	resp, err := b.base.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxCredentialBytes)
	}
	return resp, err
}

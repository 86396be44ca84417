package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
)

const (
	setKeys = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"

	// The agent of a container or an instance is close by. The instance's limit is short, because
	// every machine without credentials waits for it.
	containerTimeout = 10 * time.Second
	instanceTimeout  = time.Second

	maxCredentialBytes = 1 << 20
)

// containerAgents are the addresses of the agents of ECS and EKS. The first serves relative URIs.
var containerAgents = []string{"169.254.170.2", "169.254.170.23", "fd00:ec2::23"}

// source is where the credentials come from.
type source struct {
	name   string // completes "the credentials from"
	advice string // if fetch fails
	fetch  aws.CredentialsProviderFunc
}

// Retrieve implements aws.CredentialsProvider.
func (s source) Retrieve(ctx context.Context) (aws.Credentials, error) {
	keys, err := s.fetch(ctx)
	if err == nil && !keys.HasKeys() {
		err = errors.New("the access key or the secret key is missing")
	}
	if err != nil {
		return keys, badSetting{problem{fmt.Sprintf("no credentials for S3 from %s: %s", s.name, printable(err.Error())), s.advice}}
	}
	return keys, nil
}

// UsesRefreshLifecycle makes the SDK's cache renew credentials some minutes before they expire, and
// keep the old ones while that fails.
func (source) UsesRefreshLifecycle() bool { return true }

// chooseSource returns the first source that is configured, in the order of AWS's SDKs. A source
// that fails is not replaced by the next, which would act under another identity.
func chooseSource(profile map[string]string, region string, web *transport) source {
	switch {
	case os.Getenv("AWS_ACCESS_KEY_ID") != "", os.Getenv("AWS_SECRET_ACCESS_KEY") != "":
		keys := keysOf(func(name string) string { return os.Getenv(strings.ToUpper(name)) })
		return source{"the environment", setKeys, func(context.Context) (aws.Credentials, error) { return keys, nil }}
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return source{"the web identity", "check AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN and the role's trust policy",
			func(ctx context.Context) (aws.Credentials, error) { return assumeRole(ctx, web, region) }}
	case os.Getenv("AWS_PROFILE") != "", hasIdentity(profile):
		return source{"the profile " + cmp.Or(os.Getenv("AWS_PROFILE"), "default"),
			"aws_access_key_id and aws_secret_access_key in the profile, or a credential_process", fromProfile}
	case os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "", os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		return source{"the container's agent", "check the role of the task or the pod, or " + setKeys, fromContainer}
	}
	client := imds.New(imds.Options{HTTPClient: agent(instanceTimeout), EnableFallback: aws.FalseTernary})
	return source{"the environment, a profile or the instance's role", setKeys + "; on EC2, attach a role, and allow a container two hops",
		ec2rolecreds.New(func(o *ec2rolecreds.Options) { o.Client = client }).Retrieve}
}

func keysOf(get func(name string) string) aws.Credentials {
	return aws.Credentials{
		AccessKeyID:     strings.TrimSpace(get("aws_access_key_id")),
		SecretAccessKey: strings.TrimSpace(get("aws_secret_access_key")),
		SessionToken:    strings.TrimSpace(get("aws_session_token")),
	}
}

// hasIdentity reports whether a profile has more than settings such as the region.
func hasIdentity(profile map[string]string) bool {
	return cmp.Or(profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["credential_process"],
		profile["role_arn"], profile["sso_role_name"]) != ""
}

// fromProfile reads the files again, because another program may have renewed the keys in them.
func fromProfile(ctx context.Context) (aws.Credentials, error) {
	profile, err := readProfile()
	if err != nil {
		return aws.Credentials{}, err
	}
	keys := keysOf(func(name string) string { return profile[name] })
	switch {
	case profile["role_arn"] != "", !keys.HasKeys() && profile["sso_role_name"] != "":
		return aws.Credentials{}, errors.New("role_arn and single sign-on are not supported in a profile")
	case keys.HasKeys(), profile["credential_process"] == "":
		return keys, nil
	}
	if keys, err = processcreds.NewProvider(profile["credential_process"]).Retrieve(ctx); err != nil {
		return keys, errors.New("its credential_process failed, or printed no valid credentials") // err quotes the output
	}
	return keys, nil
}

func fromContainer(ctx context.Context) (aws.Credentials, error) {
	endpoint, err := containerEndpoint()
	if err != nil {
		return aws.Credentials{}, err
	}
	token := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN")
	if path := os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); path != "" {
		text, err := os.ReadFile(path)
		if err != nil {
			return aws.Credentials{}, err
		}
		token = strings.TrimSpace(string(text))
	}
	keys, err := endpointcreds.New(endpoint, func(o *endpointcreds.Options) {
		o.HTTPClient, o.AuthorizationToken = agent(containerTimeout), token
	}).Retrieve(ctx)
	var rejection interface{ HTTPStatusCode() int }
	if errors.As(err, &rejection) { // its text lacks the status, and may be empty
		err = fmt.Errorf("status %d: %s", rejection.HTTPStatusCode(), strings.TrimRight(redact(err.Error(), token), ",: "))
	}
	return keys, err
}

// containerEndpoint returns the agent's URL. Secrets must not cross a network without TLS.
func containerEndpoint() (string, error) {
	endpoint := os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	if path := os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path != "" {
		endpoint = "http://" + containerAgents[0] + path
	}
	if u, err := url.Parse(endpoint); err == nil {
		host := u.Hostname()
		ip, _ := netip.ParseAddr(host)
		if u.Scheme == "https" || host == "localhost" || ip.IsLoopback() || slices.Contains(containerAgents, host) {
			return endpoint, nil
		}
	}
	return "", errors.New("AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, a loopback address, or the agent of ECS or EKS")
}

// agent is an HTTP client with this time limit, for a local provider of credentials. It uses no
// proxy, which would return its own machine's credentials.
type agent time.Duration

func (a agent) Do(req *http.Request) (*http.Response, error) {
	client := http.Client{
		Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: time.Duration(a), CheckRedirect: noRedirect,
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, withoutURL(err) // its path may be a secret
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxCredentialBytes)
	return resp, nil
}

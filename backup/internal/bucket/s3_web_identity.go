package bucket

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// assumeRole exchanges the token of a web identity, as Kubernetes gives it to a pod, for temporary
// credentials. It reads the token each time, because the file is replaced before the token expires.
func assumeRole(ctx context.Context, web *transport, region string) (aws.Credentials, error) {
	text, err := os.ReadFile(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"))
	if err != nil {
		return aws.Credentials{}, err
	}
	endpoint, err := parseEndpoint(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), awsEndpoint("sts", region)))
	if err != nil {
		return aws.Credentials{}, err
	}
	token := strings.TrimSpace(string(text))
	form := url.Values{
		"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "WebIdentityToken": {token},
		"RoleSessionName": {cmp.Or(os.Getenv("AWS_ROLE_SESSION_NAME"), "flotilla")},
	}
	if role := os.Getenv("AWS_ROLE_ARN"); role != "" {
		form.Set("RoleArn", role)
	}
	var result struct {
		Keys struct {
			AccessKeyID                   string `xml:"AccessKeyId"`
			SecretAccessKey, SessionToken string
			Expiration                    time.Time
		} `xml:"AssumeRoleWithWebIdentityResult>Credentials"`
	}
	err = web.retry(ctx, func() error {
		req := &http.Request{Method: http.MethodPost, URL: endpoint, Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}}
		return web.send(ctx, req, []byte(form.Encode()), func(resp *http.Response) error { return readXML(resp, maxCredentialBytes, &result) })
	})
	if err != nil {
		return aws.Credentials{}, errors.New(redact(err.Error(), token))
	}
	keys := result.Keys
	return aws.Credentials{
		AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		CanExpire: !keys.Expiration.IsZero(), Expires: keys.Expiration,
	}, nil
}

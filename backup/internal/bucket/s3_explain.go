package bucket

import (
	"fmt"
	"net/http"
	"time"
)

// maxSkew is how far S3 lets a client's clock differ from its own.
const maxSkew = 15 * time.Minute

const checkEndpoint = "check ?endpoint= or AWS_ENDPOINT_URL, which must name the port of the S3 API"

// explain turns the last error of a call into one for the user. action is as in "cannot read".
func (s *s3) explain(action, name string, err error) error {
	place := s.String()
	if name != "" {
		place = name + " in " + place
	}
	say := func(what, advice string) problem {
		return problem{fmt.Sprintf("cannot %s %s: %s (%s)", action, place, what, printable(err.Error())), advice}
	}
	switch err := err.(type) {
	case *broken:
		if err.isHandshake() {
			return noHandshake{say("TLS has failed", "AWS_CA_BUNDLE with the certificate of a private authority, or http:// for an endpoint without TLS")}
		}
		return unavailable{say("the connection to "+s.endpoint.Host+" keeps failing",
			"check the endpoint, the region, HTTPS_PROXY and the network, and run the command again")}
	case *response:
		return s.explainResponse(err, say)
	}
	if err == errNotS3 {
		return badSetting{problem{fmt.Sprintf("cannot %s %s: %v", action, place, err), checkEndpoint}}
	}
	return err
}

func (s *s3) explainResponse(r *response, say func(what, advice string) problem) error {
	keys := "the credentials from " + s.source.name
	switch {
	case r.is("NoSuchBucket"):
		return noBucket{say("the bucket does not exist", "create the bucket "+s.bucket+", or check its name and the endpoint")}
	case r.isFull():
		return diskFull{say("the bucket is full", "free space there, for example with flotilla backup prune, or raise its quota")}
	case isTransient(r):
		return unavailable{say("the service keeps failing", "run the command again later")}
	case r.region != "" && r.region != s.region && r.status != http.StatusForbidden:
		return badSetting{say(fmt.Sprintf("the bucket is in the region %s, not %s", r.region, s.region), "AWS_REGION="+r.region+", or ?region="+r.region)}
	case r.is("PermanentRedirect", "AuthorizationHeaderMalformed", "InvalidRegion", "InvalidRegionName", "IllegalLocationConstraintException"):
		return badSetting{say("the bucket is not in the region "+s.region, "the bucket's region in AWS_REGION or ?region=")}
	case r.is("RequestTimeTooSkewed"), r.status == http.StatusForbidden && r.skew.Abs() > maxSkew:
		return wrongClock{say("this machine's clock differs too much from the service's", "set the clock, for example with NTP")}
	case r.is("SignatureDoesNotMatch"):
		return denied{say("the secret key is wrong", "check "+keys+", and that no proxy changes the request")}
	case r.is("InvalidAccessKeyId"):
		return denied{say("the service does not know the access key", "check "+keys+", and the endpoint")}
	case r.isExpired(), r.is("InvalidToken"):
		return denied{say("the session token is invalid or has expired", "renew "+keys)}
	case r.status == http.StatusForbidden, r.status == http.StatusUnauthorized:
		return denied{say("access is denied", "give "+keys+" the permissions in docs/operate/backup-s3.md")}
	case r.code == "", r.status/100 == 3:
		return badSetting{say(errNotS3.Error(), checkEndpoint)}
	}
	return rejected{say("the service rejects the request", "check the bucket's settings")}
}

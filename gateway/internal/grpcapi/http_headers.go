package grpcapi

import (
	"encoding/base64"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// This file translates between the headers of HTTP and gRPC's metadata, timeout and status.

// binarySuffix ends the keys whose values are sent in base64.
const binarySuffix = "-bin"

var timeoutUnits = map[byte]time.Duration{
	'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
}

// parseTimeout reads the header grpc-timeout, which has up to eight digits and a unit.
func parseTimeout(text string) (time.Duration, error) {
	if last := len(text) - 1; 1 <= last && last <= 8 {
		count, err := strconv.ParseUint(text[:last], 10, 32)
		if unit, known := timeoutUnits[text[last]]; known && err == nil {
			return min(time.Duration(count), math.MaxInt64/unit) * unit, nil
		}
	}
	return 0, status.Errorf(codes.Internal, "the header grpc-timeout is %.20q: send up to 8 digits and a unit, such as 5S", text)
}

// incomingMetadata leaves out binary values that are malformed.
func incomingMetadata(r *http.Request) metadata.MD {
	md := metadata.Pairs(":authority", r.Host)
	for name, values := range r.Header {
		if !strings.HasSuffix(strings.ToLower(name), binarySuffix) {
			md.Append(name, values...)
			continue
		}

		for _, value := range values {
			if decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "=")); err == nil {
				md.Append(name, string(decoded))
			}
		}
	}
	return md
}

// addMetadata adds headers, or trailers if prefix is http.TrailerPrefix.
func addMetadata(h http.Header, prefix string, md metadata.MD) {
	for key, values := range md {
		for _, value := range values {
			if strings.HasSuffix(key, binarySuffix) {
				value = base64.RawStdEncoding.EncodeToString([]byte(value))
			}
			h.Add(prefix+key, value)
		}
	}
}

// statusMetadata returns the trailers that report the result of a handler.
func statusMetadata(err error) metadata.MD {
	s, is := status.FromError(err)
	if !is {
		s = status.FromContextError(err)
	}

	md := metadata.Pairs("grpc-status", strconv.Itoa(int(s.Code())))
	if s.Message() != "" {
		md.Set("grpc-message", url.PathEscape(s.Message()))
	}
	return md
}

package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

const (
	ifMatch     = "If-Match"
	ifNoneMatch = "If-None-Match"

	// noValue is an ETag that no value has. It replaces a weak one in If-Match, which never matches.
	// Leaving that out could leave the request without a condition.
	noValue = "weak"
)

func parseConditions(h http.Header) (match, noneMatch []string, err error) {
	if match, err = parseETags(ifMatch, h[ifMatch]); err == nil {
		noneMatch, err = parseETags(ifNoneMatch, h[ifNoneMatch])
	}
	return match, noneMatch, err
}

// parseETags converts the lines of a header (RFC 9110, section 13.1) to the service's ETags. The
// result is empty only if there are no lines.
//
// It rejects "" and "*" in quotes, although they are well formed. They come from an unset variable
// or a misunderstanding, and in If-None-Match they would let every write pass.
func parseETags(header string, lines []string) (tags []string, err error) {
	if len(lines) == 0 {
		return nil, nil
	}
	list := strings.Trim(strings.Join(lines, ","), " \t")
	if list == "*" {
		return []string{"*"}, nil
	}
	for rest := strings.TrimLeft(list, ", \t"); rest != "" || tags == nil; rest = strings.TrimLeft(rest, ", \t") {
		quoted, weak := strings.CutPrefix(rest, "W/")
		inner, opened := strings.CutPrefix(quoted, `"`)
		tag, after, closed := strings.Cut(inner, `"`)
		rest = strings.TrimLeft(after, " \t")
		switch {
		case !opened, !closed, tag == "", tag == "*", strings.ContainsAny(tag, " \t"), rest != "" && rest[0] != ',':
			return nil, core.Invalid("%s is empty or malformed: give ETags in double quotes and separated by commas, or * without quotes", header)
		case len(tags) == core.MaxETags:
			return nil, core.TooLarge("%s has more than %d ETags", header, core.MaxETags)
		case weak && header == ifMatch:
			tag = noValue
		}
		tags = append(tags, tag)
	}
	return tags, nil
}

func matches(tags []string, etag string) bool {
	return slices.Contains(tags, etag) || slices.Contains(tags, "*")
}

func (x *exchange) setETag(etag string) { x.w.Header()["Etag"] = []string{`"` + etag + `"`} }

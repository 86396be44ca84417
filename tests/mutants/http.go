package mutants

// HTTP are the mutants of the gateway's HTTP routes.
var HTTP = []Mutant{
	{"http-empty-condition", "an empty If-Match makes a write unconditional", "gateway/internal/httpapi/etag.go",
		`rest != "" || tags == nil`, `rest != ""`},
	{"http-truncated-body", "the beginning of a value is stored", "gateway/internal/httpapi/body.go",
		"errors.Is(err, io.EOF)", "errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF)"},
	{"http-page-of-another-port", "a page on another port learns which keys exist", "gateway/internal/httpapi/browser.go",
		`site != "" && site != "none" && site != "same-origin"`, `site == "cross-site"`},
	{"http-old-site-serves", "a site executes a request for a later promotion", "gateway/internal/core/site.go",
		"s.number == wanted {", "s.number <= wanted {"},
	{"http-doubt-as-not-serving", "a write that may have taken effect is sent to the other site", "gateway/internal/core/call_site.go",
		"!is || client.IsOutcomeUnknown(err)", "!is"},
	{"http-watch-crosses-switch", "a watch continues under another promotion", "gateway/internal/core/call_site.go",
		"s.checkNumber(first.number)", "s.checkNumber(s.number)"},
}

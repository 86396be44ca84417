package httpapi

import (
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForeignPagesLearnNothing(t *testing.T) {
	const mozilla, language = "User-Agent: Mozilla/5.0", "Accept-Language: en"
	f := start(t)
	f.expect(204, "PUT /v1/kv/page.html", "<html><script>", "Content-Type: text/html")
	for name, headers := range map[string][]string{
		"another site":         {mozilla, language, "Sec-Fetch-Site: cross-site"},
		"another port":         {mozilla, language, "Sec-Fetch-Site: same-site"},
		"a prefetch":           {mozilla, language, "Sec-Fetch-Site: none", "Sec-Purpose: prefetch"},
		"a sandboxed page":     {"Origin: null"},
		"an image without TLS": {mozilla, language},
		"DNS rebinding":        {language, "Host: foreign.example"},
	} {
		require.Equal(t, f.expect(403, "GET /v1/kv/missing", "", headers...).body, f.expect(403, "GET /v1/kv/page.html", "", headers...).body, name)
		for _, r := range routes {
			f.expect(403, r.method+" "+r.path+"?key=page.html", "", headers...)
		}
		require.Empty(t, f.expect(403, "OPTIONS /v1/kv/page.html", "", headers...).Get("Access-Control-Allow-Origin"))
	}
	for name, headers := range map[string][]string{
		"the address bar": {mozilla, language, "Sec-Fetch-Site: none"},
		"Node.js":         {"Accept-Language: *", "Sec-Fetch-Mode: cors", "Host: gateway.example"},
		"PowerShell":      {mozilla},
		"curl":            {"Host: gateway.example"},
	} {
		got := f.expect(200, "GET /v1/kv/page.html", "", headers...)
		require.Equal(t, "application/octet-stream", got.Get("Content-Type"), name)
		require.Equal(t, "nosniff", got.Get("X-Content-Type-Options"))
		require.Equal(t, "no-store", got.Get("Cache-Control"))
		require.Contains(t, got.Get("Content-Security-Policy"), "sandbox")
	}
}

func TestRebindingOnANetwork(t *testing.T) {
	for url, passes := range map[string]bool{"http://foreign.example/": false, "http://192.0.2.1/": true, "https://gateway.example/": true} {
		r := httptest.NewRequest("GET", url, nil)
		r.Header.Set("Accept-Language", "")
		require.Equal(t, passes, CheckBrowser(r) == nil, url)
	}
}

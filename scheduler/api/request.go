package api

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// maxBodyBytes limits a request.
const maxBodyBytes = 1 << 20

// readBody decodes a request's JSON into v, and rejects unknown fields. what names the expected body.
func readBody(r *http.Request, what string, v any) error {
	return readBodyUpTo(r, maxBodyBytes, what, v)
}

func readBodyUpTo(r *http.Request, limit int64, what string, v any) error {
	d := json.NewDecoder(http.MaxBytesReader(nil, r.Body, limit))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return badRequest("the body is not %s: %v", what, err)
	}
	return nil
}

// pathID returns the id in a request's path.
func pathID(r *http.Request) (uint64, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil || id == 0 {
		return 0, badRequest("%q is not an id", r.PathValue("id"))
	}
	return id, nil
}

// queryNumber returns a whole number of the query, or otherwise if the query has none.
func queryNumber(r *http.Request, name string, otherwise int) (int, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, badRequest("%s %q is not a whole number", name, text)
	}
	return n, nil
}

// queryKeys returns keys of the query. As in PD, they are hexadecimal only if ?format=hex is given.
func queryKeys(r *http.Request, names ...string) (keys [][]byte, err error) {
	var texts []string
	for _, name := range names {
		text := r.URL.Query().Get(name)
		texts, keys = append(texts, text), append(keys, []byte(text))
	}
	if r.URL.Query().Get("format") == "hex" {
		return hexKeys(texts...)
	}
	return keys, nil
}

func hexKeys(texts ...string) (keys [][]byte, err error) {
	for _, text := range texts {
		key, err := hex.DecodeString(text)
		if err != nil {
			return nil, badRequest("a key is not hexadecimal")
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// namesOf lists the keys of a table, for a message.
func namesOf[V any](table map[string]V) string {
	return strings.Join(slices.Sorted(maps.Keys(table)), ", ")
}

package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/keybrowser"
)

// withKeys returns a route of the key browser. do gets the hexadecimal key of the query parameter name.
func (h *handler) withKeys(name string, do func(*keybrowser.Browser, *http.Request, []byte) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store") // keeps users' data off the browser's disk
		answer(w, func(b *keybrowser.Browser) (any, error) {
			if err := b.Admit(r); err != nil {
				return nil, err
			}
			keys, err := hexKeys(r.URL.Query().Get(name))
			if err != nil {
				return nil, err
			}
			return do(b, r, keys[0])
		}, h.Keys)
	}
}

func listKeys(b *keybrowser.Browser, r *http.Request, from []byte) (any, error) {
	limit, err := queryNumber(r, "limit", admin.MaxListedKeys)
	if err != nil {
		return nil, err
	}
	to, err := hexKeys(r.URL.Query().Get("to"))
	if err != nil {
		return nil, err
	}
	return b.ListRangeIn(r.Context(), viewOf(r), from, to[0], limit)
}

func keyDetail(b *keybrowser.Browser, r *http.Request, key []byte) (any, error) {
	return b.DetailIn(r.Context(), viewOf(r), key)
}

func etcdKeyspace(b *keybrowser.Browser, r *http.Request, _ []byte) (any, error) {
	return b.Etcd(r.Context(), r.URL.Query().Get("keyspace"), r.URL.Query().Get("lease"))
}

func viewOf(r *http.Request) keybrowser.View {
	if r.URL.Query().Get("decode") == "etcd" {
		return keybrowser.Decoded
	}
	return keybrowser.Stored
}

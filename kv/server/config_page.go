package server

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// ConfigPage returns config, which has the keys of the configuration file, with the keys that
// schedulers and test suites expect on a store's /config page. Existing keys keep their values.
func ConfigPage(config map[string]any) map[string]any {
	page := maps.Clone(config)
	if page == nil {
		page = make(map[string]any)
	}
	section(page, "storage", map[string]any{"api-version": 1, "enable-ttl": true, "engine": "raft-kv"})
	section(page, "coprocessor", map[string]any{"enable-region-bucket": false})
	return page
}

// section adds the missing values to a section of the page.
func section(page map[string]any, name string, values map[string]any) {
	own, _ := page[name].(map[string]any)
	maps.Copy(values, own)
	page[name] = values
}

// maxSettingsBytes is more than all settings together take.
const maxSettingsBytes = 64 << 10

// configure takes {"section.key": value, ...}, as TiKV does.
func configure(o StatusOptions) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var settings map[string]json.RawMessage
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSettingsBytes)).Decode(&settings); err != nil {
			rejectSettings(w, `the body must have the form {"section.key": value}: `+err.Error())
			return
		}
		if err := o.Configure(settings); err != nil {
			rejectSettings(w, err.Error())
			return
		}
		_, _ = io.WriteString(w, "ok\n") // the caller has gone
	}
}

// rejectSettings responds in plain text, as TiKV does.
func rejectSettings(w http.ResponseWriter, why string) {
	w.Header().Set(errcode.Header, errcode.InvalidRequest)
	http.Error(w, why, http.StatusBadRequest)
}

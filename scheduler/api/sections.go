package api

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
)

// pdSection returns the keys in force of [schedule] or [replication]. As in PD, a list is a string
// with commas.
func pdSection(c *coordinator.Coordinator, section string) map[string]any {
	shown := make(map[string]any)
	for key, value := range c.Settings().Keys() {
		if name, ok := strings.CutPrefix(key, section+"."); ok {
			if list, ok := value.(*[]string); ok {
				value = strings.Join(*list, ",")
			}
			shown[name] = value
		}
	}
	return shown
}

// pdSettings shows the whole configuration, with PD's types in the sections that PD has too.
func (h *handler) pdSettings(w http.ResponseWriter, _ *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		shown := h.Config()
		shown["schedule"], shown["replication"] = pdSection(c, "schedule"), pdSection(c, "replication")
		return shown, nil
	})
}

// section returns a route that shows a section.
func (h *handler) section(section string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) { return pdSection(c, section), nil })
	}
}

// changeSection returns a route that changes keys of a section.
func (h *handler) changeSection(section string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var values map[string]json.RawMessage
		if err := readBody(r, `{"key": value}`, &values); err != nil {
			reply(w, http.StatusBadRequest, admin.Error{Message: err.Error()})
			return
		}
		full := make(map[string]json.RawMessage)
		for name, value := range values {
			full[section+"."+name] = value
		}
		h.change(w, r, full, "The config is updated.")
	}
}

// checkPermanent rejects PD's temporary changes, which would otherwise stay.
func checkPermanent(r *http.Request) error {
	if r.URL.Query().Has("ttlSecond") {
		return badRequest("ttlSecond is not supported: a change stays until it is changed back")
	}
	return nil
}

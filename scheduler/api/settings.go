package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"strings"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// maxSettingsBytes exceeds the size of all settings together.
const maxSettingsBytes = 64 << 10

func (h *handler) settings(w http.ResponseWriter, _ *http.Request) {
	reply(w, http.StatusOK, h.Config())
}

// changeSettings takes {"section.key": value, ...}, as PD does.
func (h *handler) changeSettings(w http.ResponseWriter, r *http.Request) {
	var values map[string]json.RawMessage
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSettingsBytes)).Decode(&values); err != nil {
		reply(w, http.StatusBadRequest, admin.Error{Message: `the body must have the form {"section.key": value}: ` + err.Error()})
		return
	}
	h.change(w, r, values, "The config is updated.")
}

// setLogLevel takes a level as a JSON string, as PD does.
func (h *handler) setLogLevel(w http.ResponseWriter, r *http.Request) {
	var level json.RawMessage
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSettingsBytes)).Decode(&level); err != nil {
		reply(w, http.StatusBadRequest, admin.Error{Message: `the body must have the form "info": ` + err.Error()})
		return
	}
	h.change(w, r, map[string]json.RawMessage{"log.level": level}, "The log level is updated.")
}

func (h *handler) change(w http.ResponseWriter, r *http.Request, values map[string]json.RawMessage, done string) {
	err := checkPermanent(r)
	if err == nil {
		err = h.Change(r.Context(), values)
	}
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, done)
}

// confirmSettings accepts the settings in force on a scheduler that replaces a lost one.
func (h *handler) confirmSettings(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(*coordinator.Coordinator) (any, error) {
		events.Skip(r.Context()) // a confirmation that changes something is written with its event
		return "The settings are confirmed.", h.Confirm(r.Context())
	})
}

// listSettings lists the keys that can be changed while the cluster runs.
func (h *handler) listSettings(w http.ResponseWriter, _ *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		var list []admin.Setting
		set, own, defaults := c.Settings(), c.Configured(), settings.Default()
		configured, byDefault := maps.Collect(own.Keys()), maps.Collect(defaults.Keys())
		for key, value := range set.Keys() {
			s := admin.Setting{Key: key, Value: value, Changed: set.Values[key] != nil, Configured: configured[key]}
			s.Default = byDefault[key]
			s.Source, s.Place = source(h.Places[key], reflect.DeepEqual(configured[key], byDefault[key]))
			list = append(list, s)
		}

		others, err := h.otherSettings()
		return append(list, others...), err
	})
}

func (h *handler) otherSettings() ([]admin.Setting, error) {
	if h.OtherSettings == nil {
		return nil, nil
	}
	list := h.OtherSettings()
	if list == nil { // a backup must not take a part of the settings for all
		return nil, errNotLeading
	}

	for i := range list {
		s := &list[i]
		key := clusterconfig.Find(s.Key)
		if key == nil {
			continue
		}

		s.Default = key.Default
		if s.Source == "" {
			s.Source, s.Place = source(h.Places[s.Key], reflect.DeepEqual(s.Configured, key.Default))
		}
	}
	return list, nil
}

// source splits the place where a key was set into its kind and its name.
func source(place string, isDefault bool) (kind, name string) {
	for _, kind := range []string{phrase.Flag, phrase.Variable} {
		if name, found := strings.CutPrefix(place, kind+" "); found {
			return kind, name
		}
	}
	switch {
	case place != "":
		return "file", place
	case isDefault:
		return "default", ""
	}
	return "program", ""
}

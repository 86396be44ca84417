package clusterconfig

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
)

const (
	maxValueBytes  = 256
	maxReportBytes = 16 << 10
)

// Values holds JSON values by section.key.
type Values = map[string]json.RawMessage

// Select returns the values of a configuration, which is a struct with toml tags, whose keys begin
// with one of the prefixes. Values with the same meaning have the same bytes.
func Select(config any, prefixes ...string) Values {
	values := make(Values)
	selectFrom(values, "", reflect.ValueOf(config), prefixes)
	return values
}

func selectFrom(into Values, section string, config reflect.Value, prefixes []string) {
	for field, value := range config.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
		key := section + name
		switch {
		case name == "" || name == "-":
		case value.Kind() == reflect.Struct:
			selectFrom(into, key+".", value, prefixes)
		case slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }):
			into[key] = reported(key, value.Interface())
		}
	}
}

func reported(key string, value any) json.RawMessage {
	if list, is := value.([]string); is {
		list = append([]string{}, list...) // nil is the same as empty
		if strings.HasSuffix(key, "-cn") { // the order of common names has no meaning
			slices.Sort(list)
		}
		value = list
	}

	raw := Encode(value)
	if len(raw) > maxValueBytes {
		return Encode(fmt.Sprintf("a long value with the checksum %08x", crc32.ChecksumIEEE(raw)))
	}
	return raw
}

// Encode returns the JSON of one value, or of Values.
func Encode(value any) json.RawMessage {
	raw, _ := json.Marshal(value) // every setting has a JSON form
	return raw
}

// Decode returns the values that a server has reported, or nil if the report is absent or invalid.
func Decode(report []byte) (values Values) {
	if len(report) > maxReportBytes || json.Unmarshal(report, &values) != nil {
		return nil
	}
	return values
}

// StoredIn returns the stored values in the body of a store's copy of the scheduler's settings. A
// body that cannot be read has none.
func StoredIn(body []byte) Values {
	var decisions struct {
		Changes struct {
			Values Values `json:"values"`
		} `json:"changes"`
	}
	if json.Unmarshal(body, &decisions) != nil {
		return nil
	}
	return decisions.Changes.Values
}

// Text returns a value as a user types it: a string without its quotes, unless it is empty.
func Text(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) != nil || text == "" {
		return string(raw)
	}
	return text
}

// EndpointsKey lists the schedulers in the files of stores and gateways. They report it, but it may differ.
const EndpointsKey = "pd.endpoints"

// RoleKeys are the keys that decide the role of a certificate on stores and schedulers.
var RoleKeys = []string{
	"security.cert-allowed-cn", "security.cert-peer-cn", "security.cert-admin-cn",
	"security.cert-scheduler-cn", "security.cert-gateway-cn",
}

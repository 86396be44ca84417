package unknown

import "google.golang.org/protobuf/encoding/protowire"

// Find returns the last value of a field, as a number or as bytes. It stops at the first
// malformed field.
func Find(fields []byte, wanted protowire.Number) (number uint64, body []byte, found bool) {
	for len(fields) > 0 {
		n, kind, tag := protowire.ConsumeTag(fields)
		if tag < 0 {
			break
		}
		size := protowire.ConsumeFieldValue(n, kind, fields[tag:])
		if size < 0 {
			break
		}
		if n == wanted {
			value := fields[tag : tag+size]
			found = true
			switch kind {
			case protowire.VarintType:
				number, _ = protowire.ConsumeVarint(value)
			case protowire.BytesType:
				body, _ = protowire.ConsumeBytes(value)
			case protowire.Fixed32Type, protowire.Fixed64Type, protowire.StartGroupType, protowire.EndGroupType:
			}
		}
		fields = fields[tag+size:]
	}
	return number, body, found
}

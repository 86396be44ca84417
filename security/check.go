package security

// Check reports each value that cannot work, with its key. Configurations of a role call it
// when they are validated, with --check-config too.
func (t internals) Check(report func(key, format string, args ...any)) {
	Report(t.Validate(), report)
}

// Report reports each BadFile in an error of Validate or CheckUse, with its configuration key.
func Report(err error, report func(key, format string, args ...any)) {
	for _, bad := range BadFiles(err) {
		report("security."+bad.Key, "%s", bad.What())
	}
}

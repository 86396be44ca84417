// Package config fills a role's configuration from four layers: defaults, file, environment and
// flags. Each layer overrides the previous one.
//
// A configuration is a struct with toml tags that holds its defaults. Start with Layers.Apply. A
// key is a dotted path of tags, such as "log.file.filename"; its variable is
// FLOTILLA_LOG_FILE_FILENAME. A section with the tag without:"log" lacks the section log of its type.
//
// An unknown key or an unparsable value is an error that names its origin and, if possible, the
// intended key. Apply reports all errors at once. Ranges and conflicts are left to the
// configuration's own Validate; Places gives the origin of the values that it rejects. A misspelled
// variable is no error, and Layers.VariableWarnings reports it.
package config

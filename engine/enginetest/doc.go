// Package enginetest is the suite every engine passes.
//
// An engine's own test describes how it is opened and crashed (Harness) and calls Run.
// The cases are the promises of package engine, one by one, then random operations
// against a plain map with reopening and crashing in between. Storage failures and real
// power cuts are tested in tests/crashfs.
package enginetest

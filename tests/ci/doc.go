// Package ci tests the script .ci/run with small tables of parts, and checks that the real table,
// .ci/parts, leaves out no campaign.
package ci

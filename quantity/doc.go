// Package quantity defines sizes and durations as configuration files write them: "512MiB",
// "1m30s", "7d". Both types marshal as text, so they work with TOML and JSON.
package quantity

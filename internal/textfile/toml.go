package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// ReadTOML decodes a file into target, and rejects unknown keys. Its errors name the file and line.
func ReadTOML(path string, target any) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text, line, err := Decode(file)
	if err != nil {
		return fmt.Errorf("%s:%d: %w", path, line, err)
	}

	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(target)
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		line, _ := unknown.Errors[0].Position()
		return fmt.Errorf("%s:%d: unknown key %q", path, line, strings.Join(unknown.Errors[0].Key(), "."))
	}
	if broken, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := broken.Position()
		return fmt.Errorf("%s:%d: %w", path, line, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

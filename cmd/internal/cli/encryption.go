package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/internal/encryption"
)

func (p *Program) encryptionCommand() *cobra.Command {
	c := requireSubcommand(&cobra.Command{
		Use: "encryption", Short: "Generate and rotate the key for stored data and backups",
	})
	c.AddCommand(p.encryptionInitCommand(), p.encryptionRotateCommand())
	return c
}

func (p *Program) encryptionInitCommand() *cobra.Command {
	var existing bool
	c := &cobra.Command{
		Use: "init FILE", Short: "Generate a key file", Args: cobra.ExactArgs(1),
		Long: `Writes a new key to FILE, with mode 0600. It never overwrites a file. Copy FILE to every node, outside the data
directory, and set encryption.keys_file to it.

--existing-data adds the line "none", which lets nodes read their unencrypted data and encrypt it. Remove that line
when the nodes have logged "re-encryption finished".`,
		RunE: func(_ *cobra.Command, args []string) error {
			keys, err := encryption.CreateKeyFile(args[0], existing)
			if err == nil {
				p.printNewEncryptionKeyNotice(args[0], keys)
			}
			return err
		},
	}
	c.Flags().BoolVar(&existing, "existing-data", false, "the nodes already have unencrypted data")
	return c
}

func (p *Program) encryptionRotateCommand() *cobra.Command {
	return &cobra.Command{
		Use: "rotate FILE", Short: "Add a new current key to a key file", Args: cobra.ExactArgs(1),
		Long: `Inserts a new key at the top of FILE and keeps the previous keys. Copy FILE to every node, and restart the nodes
one at a time. When they have logged "re-encryption finished", only older backups need the previous keys.

Servers that share Redis or DynamoDB are unavailable from the first write with the new key until their own restart.
To avoid that, first restart all of them with the new key moved to the end of the file.`,
		RunE: func(_ *cobra.Command, args []string) error {
			keys, err := encryption.RotateKeyFile(args[0])
			if err == nil {
				p.printNewEncryptionKeyNotice(args[0], keys)
			}
			return err
		},
	}
}

func (p *Program) printNewEncryptionKeyNotice(file string, keys encryption.Keyring) {
	fmt.Fprintf(p.Stdout, "%s has the new key %s. Keep a copy in a safe place: data and backups are lost without it.\n",
		file, keys.ID())
}

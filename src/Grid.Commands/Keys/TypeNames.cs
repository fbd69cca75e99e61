using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Collections;

namespace Grid.Commands.Keys;

/// <summary>The names of types in commands and replies.</summary>
internal static class TypeNames
{
    public static ReadOnlySpan<byte> Of(EntryType? type) => type switch
    {
        EntryType.String => "string"u8,
        EntryType.Hash or ExpiringHashLayout.Type => "hash"u8,
        EntryType.List => "list"u8,
        EntryType.Set => "set"u8,
        EntryType.SortedSet => "zset"u8,
        EntryType.Stream => "stream"u8,
        _ => "none"u8,
    };

    /// <exception cref="CommandException">No type has this name.</exception>
    public static EntryType Parse(ReadOnlySpan<byte> name)
    {
        for (EntryType type = EntryType.String; type <= EntryType.Stream; type++)
        {
            if (Ascii.EqualsIgnoreCase(name, Of(type)))
                return type;
        }

        throw new CommandException($"ERR unknown type name '{CommandException.Quote(name)}'");
    }
}

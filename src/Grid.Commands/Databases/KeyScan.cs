using System.Buffers.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Databases;

/// <summary>The arguments of SCAN. The Redis port and the engine share its cursors.</summary>
/// <param name="Shard">The index of the cursor's shard among those of the keyspace.</param>
/// <param name="Position">The lowest hash that remains in that shard.</param>
/// <param name="Count">The number of keys after which a reply ends.</param>
/// <param name="Pattern">The pattern that the keys must match.</param>
/// <param name="Type">The name of their type, or nothing for any.</param>
internal sealed record KeyScan(int Shard, ulong Position, int Count, byte[] Pattern, byte[] Type)
{
    public const int MaxCount = 4096;

    /// <summary>
    /// From its highest bits down, a cursor has the shard, the first bits of a hash, and the <see cref="Generation"/>. It stays below 2^53,
    /// because JavaScript clients keep it in a number.
    /// </summary>
    private const int ShardShift = PositionBits + GenerationBits;
    private const int PositionBits = 34;
    private const int GenerationBits = 6;
    private const int GenerationMask = (1 << GenerationBits) - 1;
    private const int DroppedBits = 64 - PositionBits;

    private const int DefaultCount = 10;

    /// <summary>The pattern that all keys match.</summary>
    public static byte[] AnyKey { get; } = [(byte)'*'];

    /// <summary>The slot of Redis Cluster that the keys must have, or null for any.</summary>
    public long? Slot { get; init; }

    /// <summary>The lowest bits of the number of conversions that had moved keys when the cursor was issued.</summary>
    public int Generation { get; init; }

    public bool IsStart => (Shard, Position) == (0, 0);

    /// <summary>Parses <c>name cursor [MATCH pattern] [COUNT count] [TYPE type]</c>, and optionally <c>[SLOT slot]</c>.</summary>
    /// <exception cref="CommandException">An argument is invalid.</exception>
    public static KeyScan Parse(CommandArguments arguments, bool allowsSlot = false)
    {
        if (!Utf8Parser.TryParse(arguments[1], out ulong cursor, out int read) || read != arguments[1].Length)
            throw new CommandException("ERR invalid cursor");
        KeyScan scan = new((int)(cursor >> ShardShift), cursor >> GenerationBits << DroppedBits, DefaultCount, AnyKey, [])
        {
            Generation = (int)(cursor & GenerationMask),
        };
        for (int i = 2; i < arguments.Count; i += 2)
        {
            scan = i + 1 == arguments.Count ? throw CommandException.Syntax()
                : arguments.Is(i, "COUNT"u8) && Math.Min(arguments.Integer(i + 1), MaxCount) is >= 1 and var count
                    ? scan with { Count = (int)count }
                : arguments.Is(i, "MATCH"u8) ? scan with { Pattern = arguments[i + 1].ToArray() }
                : arguments.Is(i, "TYPE"u8) ? scan with { Type = arguments[i + 1].ToArray() }
                : arguments.Is(i, "SLOT"u8) && allowsSlot ? scan with { Slot = arguments.Integer(i + 1) }
                : throw CommandException.Syntax();
        }

        return scan;
    }

    /// <summary>Returns whether a reply can end at a position. A cursor drops bits, which can only repeat a key, but it must advance.</summary>
    public static bool CanStop(ulong start, ulong position) => position >> DroppedBits != start >> DroppedBits;

    /// <summary>Returns the cursor of a position in one of <paramref name="shards"/> shards, or 0 after the last.</summary>
    public static long CursorOf(int shard, int shards, ulong position, long conversions) => shard < shards
        ? ((long)shard << ShardShift) | (long)(position >> DroppedBits << GenerationBits) | (conversions & GenerationMask)
        : 0;

    /// <summary>Returns whether the cursor is still valid after a number of conversions.</summary>
    public bool IsValidAfter(long conversions) => IsStart || Generation == (conversions & GenerationMask);
}

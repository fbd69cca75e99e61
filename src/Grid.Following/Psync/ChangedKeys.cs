using System.Buffers.Text;
using Grid.Formats.Queries;

namespace Grid.Following.Psync;

/// <summary>The keys that notifications have named and that are not copied yet. Thread-safe.</summary>
internal sealed class ChangedKeys
{
    /// <summary>Matches both kinds of notification, because the source may send only one.</summary>
    public const string Pattern = "__key*@*__:*";

    private const int MaxBytes = 64 << 20;
    private const int OverheadBytesPerKey = 64;

    private readonly Lock _lock = new();
    private Dictionary<int, HashSet<byte[]>> _byDatabase = [];
    private long _bytes;
    private long _writes;

    /// <summary>The number of notifications that clients have caused.</summary>
    public long Writes => Volatile.Read(ref _writes);

    /// <summary>Adds the key of <c>__keyspace@N__:KEY EVENT</c> or <c>__keyevent@N__:EVENT KEY</c>. It ignores other messages.</summary>
    /// <exception cref="IOException">Too many keys are waiting.</exception>
    public void Add(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message)
    {
        bool isByKey = channel.StartsWith("__keyspace@"u8);
        if (!isByKey && !channel.StartsWith("__keyevent@"u8))
            return;
        ReadOnlySpan<byte> rest = channel["__keyspace@"u8.Length..];
        if (!Utf8Parser.TryParse(rest, out int database, out int digits) || !rest[digits..].StartsWith("__:"u8))
            return;
        rest = rest[(digits + "__:"u8.Length)..];
        ReadOnlySpan<byte> key = isByKey ? rest : message, name = isByKey ? message : rest;
        lock (_lock)
        {
            _writes += name.EndsWith("expired"u8) || name.SequenceEqual("evicted"u8) || name.SequenceEqual("keymiss"u8) ? 0 : 1;
            if (!_byDatabase.TryGetValue(database, out HashSet<byte[]>? keys))
                _byDatabase.Add(database, keys = new HashSet<byte[]>(ByteOrder.Instance));
            if (keys.GetAlternateLookup<ReadOnlySpan<byte>>().Add(key) && (_bytes += key.Length + OverheadBytesPerKey) > MaxBytes)
                throw new IOException("The source changes keys faster than Grid can copy them.");
        }
    }

    /// <summary>Removes and returns all keys, by database.</summary>
    public Dictionary<int, HashSet<byte[]>> Take()
    {
        lock (_lock)
        {
            (Dictionary<int, HashSet<byte[]>> taken, _byDatabase, _bytes) = (_byDatabase, [], 0);
            return taken;
        }
    }
}

using System.Runtime.InteropServices;
using System.Text;
using Grid.Client;
using Grid.Commands.Transactions;
using Grid.Following.Links;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Queries;

namespace Grid.Following.Psync;

/// <summary>A key whose entry in Grid does not follow the source's commands.</summary>
internal sealed class StaleKey(string keyspace, byte[] key)
{
    public string Keyspace => keyspace;

    public byte[] Key => key;

    /// <summary>The reason why Grid cannot store the key, such as "is empty", or null. Such a key is omitted.</summary>
    public string? Problem { get; set; }

    /// <summary>Whether the key must be read from the source. An omitted key is read again only after it has changed.</summary>
    public bool IsPending { get; set; }

    /// <summary>Whether a command has used the key together with others, so that a copy of this key alone would not last.</summary>
    public bool IsLinked { get; set; }

    /// <summary>Whether the value did not fit in a reply with others.</summary>
    public bool IsLarge { get; set; }

    public override string ToString() => $"'{CommandException.Quote(key)}' of keyspace '{keyspace}'";
}

/// <summary>The keys of one stream that wait for a copy from the source, or that Grid cannot store. Not thread-safe.</summary>
internal sealed class StaleKeys
{
    private const int MaxBytes = 64 << 20;
    private const int OverheadBytesPerKey = 128;

    /// <summary>Every batch stores the list, so a longer one is replaced with <see cref="Unlisted"/>.</summary>
    private const int MaxListedBytes = 8 << 10;

    /// <summary>The first byte of an entry of the stored list.</summary>
    private const byte Unlisted = 0, Waiting = 1, Omitted = 2;

    private readonly Dictionary<string, Dictionary<byte[], StaleKey>> _byKeyspace = [];
    private readonly HashSet<StaleKey> _omitted = [];
    private readonly Queue<StaleKey> _due = new();
    private readonly Queue<StaleKey> _retries = new();
    private byte[]? _encoded;
    private long _bytes;
    private int _pending;

    public bool IsEmpty => _bytes == 0;

    /// <summary>Whether <see cref="Take"/> may return a key even without omitted ones.</summary>
    public bool HasDue => _due.Count > 0;

    /// <summary>Whether an omitted key may have changed.</summary>
    public bool HasRetries => _retries.Count > 0;

    public IReadOnlyCollection<StaleKey> OmittedKeys => _omitted;

    /// <summary>Returns whether Grid can have a key with this name.</summary>
    public static bool IsValid(ReadOnlySpan<byte> key) => key.Length is > 0 and <= GridLimits.KeyBytesMax;

    /// <summary>Returns whether the result of <see cref="Encode"/> names all keys, so that a stream can resume with it.</summary>
    public static bool IsComplete(ReadOnlyMemory<byte> encoded) => encoded.Span is not [Unlisted];

    public StaleKey? Find(string keyspace, ReadOnlySpan<byte> key) =>
        _byKeyspace.TryGetValue(keyspace, out Dictionary<byte[], StaleKey>? keys)
        && keys.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out StaleKey? found)
            ? found
            : null;

    /// <summary>Records that the source has changed a key and Grid has not.</summary>
    /// <exception cref="ResyncException">Too many keys are stale.</exception>
    public StaleKey Add(string keyspace, ReadOnlySpan<byte> key)
    {
        StaleKey stale = Find(keyspace, key) ?? Create(keyspace, key);
        if (_bytes > MaxBytes)
            throw new ResyncException("The source changes keys faster than Grid can copy them");
        if (!stale.IsPending)
        {
            stale.IsPending = true;
            _pending++;
            Return(stale);
        }

        return stale;
    }

    /// <summary>Records that Grid cannot store a key's current value.</summary>
    /// <exception cref="FollowException">Too many keys are omitted.</exception>
    public void Omit(string keyspace, ReadOnlySpan<byte> key, string problem)
    {
        Remove(keyspace, key);
        StaleKey stale = Create(keyspace, key);
        stale.Problem = problem;
        _omitted.Add(stale);
        if (_bytes > MaxBytes)
        {
            throw new FollowException(
                $"Grid cannot store {_omitted.Count} keys of the source, such as {stale}, which {problem}. Remove them from the source, " +
                "or leave out their database, and run `grid follow` again.");
        }
    }

    /// <summary>Records that Grid has a key's current state.</summary>
    public void Remove(string keyspace, ReadOnlySpan<byte> key)
    {
        if (Find(keyspace, key) is not { } stale)
            return;
        _byKeyspace[keyspace].Remove(stale.Key);
        _omitted.Remove(stale);
        _pending -= stale.IsPending ? 1 : 0;
        _bytes -= stale.Key.Length + OverheadBytesPerKey;
        _encoded = null;
        stale.IsPending = false;
    }

    /// <summary>Records a flush of the source, which has removed the omitted keys too.</summary>
    public void OnCleared(IReadOnlyCollection<string> keyspaces)
    {
        foreach (StaleKey stale in _omitted.Where(stale => keyspaces.Contains(stale.Keyspace)))
            Add(stale.Keyspace, stale.Key);
    }

    /// <summary>Returns the next keys to read. The caller must remove, omit or <see cref="Return"/> each. A large key comes alone.</summary>
    /// <param name="maxCount">The maximum number of keys.</param>
    /// <param name="omitted">Whether to take omitted keys that have changed, instead of the others.</param>
    public List<StaleKey> Take(int maxCount, bool omitted)
    {
        Queue<StaleKey> queue = omitted ? _retries : _due;
        List<StaleKey> taken = [];
        while (taken.Count < maxCount && taken is not [{ IsLarge: true }] && queue.TryPeek(out StaleKey? next))
        {
            if (next.IsPending && next.IsLarge && taken.Count > 0)
                break;
            queue.Dequeue();
            if (next.IsPending)
                taken.Add(next);
        }

        return taken;
    }

    /// <summary>Queues a key again whose read gave no usable result.</summary>
    public void Return(StaleKey stale) => (stale.Problem is null ? _due : _retries).Enqueue(stale);

    public FollowGaps Describe() => new(_pending, _omitted.Count, _omitted.FirstOrDefault() is { } one ? $"{one}, which {one.Problem}" : "");

    /// <summary>Returns the list that positions store, which is empty if no key is stale.</summary>
    public byte[] Encode() => _encoded ??= Write();

    /// <summary>Adds the keys of a complete stored list. They must all be read again.</summary>
    public void Restore(ReadOnlySpan<byte> encoded)
    {
        for (SpanReader reader = new(encoded); reader.Remaining > 0;)
        {
            bool isOmitted = reader.ReadByte() == Omitted;
            string keyspace = Encoding.UTF8.GetString(reader.ReadBytes());
            ReadOnlySpan<byte> key = reader.ReadBytes();
            if (isOmitted)
                Omit(keyspace, key, "was left out before the link resumed");
            Add(keyspace, key);
        }
    }

    private StaleKey Create(string keyspace, ReadOnlySpan<byte> key)
    {
        StaleKey stale = new(keyspace, key.ToArray());
        ref Dictionary<byte[], StaleKey>? keys = ref CollectionsMarshal.GetValueRefOrAddDefault(_byKeyspace, keyspace, out _);
        keys ??= new Dictionary<byte[], StaleKey>(ByteOrder.Instance);
        keys.Add(stale.Key, stale);
        _bytes += key.Length + OverheadBytesPerKey;
        _encoded = null;
        return stale;
    }

    private byte[] Write()
    {
        PooledBuffer list = PooledBuffer.Rent(256);
        try
        {
            foreach (StaleKey stale in _byKeyspace.Values.SelectMany(static keys => keys.Values))
            {
                if (list.Length + stale.Key.Length > MaxListedBytes)
                    return [Unlisted];
                list.WriteByte(stale.Problem is null ? Waiting : Omitted);
                list.WriteText(stale.Keyspace);
                list.WriteBytes(stale.Key);
            }

            return list.Span.ToArray();
        }
        finally
        {
            list.Release();
        }
    }
}

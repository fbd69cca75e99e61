using System.Globalization;
using System.IO.Hashing;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Grid.Tests.Simulation.Port;

namespace Grid.Tests.Simulation;

/// <summary>The immutable ground truth of one mutation.</summary>
internal sealed record TrueMutation(LogPosition At, byte[] Bytes, MutationKind Kind, int Keyspace, string Key, string Value, long ExpiryUnixMs, MutationOrigin Origin, long Result, ulong Client)
{
    public ulong Version => EntryVersion.Pack(At.Epoch, At.Offset);

    /// <summary>The recorded reply of a compound mutation.</summary>
    public string Reply { get; private init; } = "";

    /// <summary>Whether it only logs a result. That starts with its status, and a command's reply with a printable character.</summary>
    public bool IsResult => this is { Kind: MutationKind.Compound, Value: "", Reply: [< ' ', ..] };

    /// <summary>The low bits of the hash of the operation's key, or 0 for a clear.</summary>
    public uint KeyHash { get; private init; }

    /// <summary>Returns the clients' keys that the mutation changes. The key of a clear is empty.</summary>
    public List<(int Keyspace, string Key)> ChangedKeys()
    {
        List<(int, string)> keys = Kind == MutationKind.Compound ? [] : [(Keyspace, Key)];
        for (SpanReader changes = new(Mutation.Read(Bytes).Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);

            // The key of a transaction's record starts with its kind.
            if (!Enum.IsDefined((TransactionRecordKind)change.Key[0]) && !UnsavedMark.TryReadKey(change.Key, out _))
                keys.Add((change.Keyspace, Encoding.UTF8.GetString(change.Key)));
        }

        return keys;
    }

    public static TrueMutation Of(long epoch, long offset, ReadOnlySpan<byte> bytes)
    {
        Mutation mutation = Mutation.Read(bytes);
        bool isCompound = mutation.Kind == MutationKind.Compound;
        return new TrueMutation(
            new LogPosition(epoch, offset),
            bytes[..mutation.Length].ToArray(),
            mutation.Kind,
            mutation.Keyspace,
            isCompound ? $"#{mutation.RoutingHash:x}" : Encoding.UTF8.GetString(mutation.Key),
            Encoding.Latin1.GetString(mutation.Value),
            mutation.ExpiryUnixMs,
            mutation.Origin,
            mutation.Result,
            mutation.Client)
        {
            Reply = Encoding.Latin1.GetString(mutation.Reply),
            KeyHash = isCompound ? mutation.RoutingHash : mutation.Kind == MutationKind.Clear ? 0 : (uint)XxHash3.HashToUInt64(mutation.Key),
        };
    }
}

/// <summary>The effect of a client's call on a key, or a clear, whose key is empty.</summary>
internal readonly record struct KeyWrite(long Offset, string Keyspace, string Key, int Client, long Call)
{
    public bool IsClear => Key == "";
}

/// <summary>A dictionary-based model of a copy's contents after a sequence of mutations.</summary>
internal sealed partial class PathModel
{
    private readonly Dictionary<int, string> _names = [];
    private readonly Dictionary<(int, string), (string Value, ulong Version, long Expiry)> _entries = [];
    private readonly Dictionary<(string, string), long> _touchedAt = [];
    private readonly Dictionary<string, long> _clearedAt = [];
    private readonly HashSet<(int Client, long Call)> _values = [];
    private readonly Dictionary<(int Client, int, string), long> _lastOf = [];

    /// <summary>The model of the client sessions.</summary>
    public SessionModel Sessions { get; } = new();

    public TransactionModel Transactions => field ??= new(_names);

    /// <summary>The history of each key. Set only in the model of a term.</summary>
    public Timeline? Times { get; init; }

    public IReadOnlyDictionary<(int Keyspace, string Key), (string Value, ulong Version, long Expiry)> Entries => _entries;

    /// <summary>The writes of client values and the clears, in order. Complete only in the model of a term.</summary>
    public List<KeyWrite> Writes { get; } = [];

    public IReadOnlyDictionary<int, string> Names => _names;

    /// <summary>Applies a mutation. Returns a description of the violation, or null if it is valid.</summary>
    public string? Apply(TrueMutation mutation)
    {
        (int, string) entry = (mutation.Keyspace, mutation.Key);
        switch (mutation.Kind)
        {
            case MutationKind.Barrier:
                return null;
            case MutationKind.CreateKeyspace:
                return _names.TryAdd(mutation.Keyspace, mutation.Key) ? null : $"keyspace {mutation.Keyspace} is created twice";
            case MutationKind.OpenSession or MutationKind.EvictSession:
                return Sessions.Apply(mutation);
        }

        // The connections of a Redis port share one client, and each has its own order.
        bool isOrdered = _names.GetValueOrDefault(mutation.Keyspace) != SimPort.Keyspace;
        if (!mutation.Origin.IsNone && Sessions.Record(mutation, isOrdered) is { } wrong)
            return wrong;

        if (!_names.TryGetValue(mutation.Keyspace, out string? keyspace))
            return $"{mutation.Kind} for keyspace {mutation.Keyspace}, which was never created";
        if (Times is not null && Transactions.Apply(mutation) is { } violation)
            return violation;
        if (mutation.Kind == MutationKind.Compound)
            return ApplyCompound(mutation);
        Times?.Note(keyspace, mutation);
        switch (mutation.Kind)
        {
            case MutationKind.Clear:
                foreach ((int, string) gone in _entries.Keys.Where(key => key.Item1 == mutation.Keyspace).ToArray())
                    _entries.Remove(gone);
                _clearedAt[keyspace] = mutation.At.Offset;
                Writes.Add(new KeyWrite(mutation.At.Offset, keyspace, "", 0, 0));
                return null;
            case MutationKind.Set:
                _entries[entry] = (mutation.Value, mutation.Version, mutation.ExpiryUnixMs);
                break;
            case MutationKind.Delete:
                _entries.Remove(entry);
                break;
            case MutationKind.Expire when _entries.TryGetValue(entry, out (string Value, ulong, long) old):
                _entries[entry] = (old.Value, mutation.Version, mutation.ExpiryUnixMs);
                break;
        }

        _touchedAt[(keyspace, mutation.Key)] = mutation.At.Offset;
        return mutation.Kind == MutationKind.Set ? NoteWrite(mutation.Keyspace, mutation.Key, mutation.Value, mutation) : null;
    }

    /// <summary>Returns the value of a key, or null if it has no entry.</summary>
    public string? ValueOf(string keyspace, string key) => _entries.GetValueOrDefault((_names.FirstOrDefault(name => name.Value == keyspace).Key, key)).Value;

    /// <summary>Returns the offset of the newest mutation that the state of a key depends on.</summary>
    public long NewestOf(string keyspace, string key) =>
        Math.Max(_touchedAt.GetValueOrDefault((keyspace, key)), _clearedAt.GetValueOrDefault(keyspace));

    /// <summary>
    /// Returns the offset of the newest mutation that a whole keyspace depends on, or 0 if the keyspace was never created.
    /// </summary>
    public long NewestIn(string keyspace, long end) => _names.ContainsValue(keyspace) ? end : 0;

    /// <summary>Checks that each client value ("client:call:padding") is written once, and in the client's order for each key.</summary>
    private string? NoteWrite(int keyspace, string key, string value, TrueMutation mutation)
    {
        if (Times is null || !TryReadWriter(value, out (int Client, long Call) write))
            return null;
        Writes.Add(new KeyWrite(mutation.At.Offset, _names[keyspace], key, write.Client, write.Call));
        if (!_values.Add(write))
            return $"call {write} takes effect twice, now at {mutation.At}";
        (int, int, string) line = (write.Client, keyspace, key);
        if (_lastOf.GetValueOrDefault(line) > write.Call)
            return $"call {write} on {key} takes effect behind the later call {_lastOf[line]}";
        _lastOf[line] = write.Call;
        return null;
    }

    private static bool TryReadWriter(ReadOnlySpan<char> value, out (int Client, long Call) write)
    {
        write = default;
        int first = value.IndexOf(':');
        if (first < 0)
            return false;
        int second = value[(first + 1)..].IndexOf(':');
        return second >= 0
            && int.TryParse(value[..first], CultureInfo.InvariantCulture, out write.Client)
            && long.TryParse(value.Slice(first + 1, second), CultureInfo.InvariantCulture, out write.Call);
    }
}

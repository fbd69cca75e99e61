using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>The cached result of a read, or a placeholder for a read in flight. A result can also say that the key does not exist.</summary>
/// <remarks>Only <see cref="NearStore"/> changes it, under its lock. Readers take no lock, and must check <see cref="IsValid"/> first.</remarks>
internal sealed class NearEntry(NearShard shard, byte[] key, int hash)
{
    /// <summary>The memory of an entry without its key and value, including its slots in the tables.</summary>
    public const int OverheadBytes = 208;

    private const long Placeholder = long.MinValue;
    private const long Removed = long.MinValue + 1;

    private long _validUntilMs = Placeholder;
    private volatile object? _decodedBy;
    private object? _decoded;

    public NearShard Shard => shard;

    public byte[] Key => key;

    public int Hash => hash;

    /// <summary>The next entry in the same bucket.</summary>
    public NearEntry? Next { get; set; }

    /// <summary>Whether the entry was read since eviction last passed it. Readers set this without the lock.</summary>
    public bool IsUsed { get; set; }

    /// <summary>Whether a get has reserved the entry under a lease, so that the result of a peek cannot fill it.</summary>
    public bool NeedsValue { get; init; }

    /// <summary>Whether the entry has answered a read under a lease.</summary>
    public bool HasAnswered { get; set; }

    /// <summary>When a read of the entry was last reported, on the client's clock. Readers set this without the lock.</summary>
    public int ReportedAtSeconds { get; set; }

    public int Bytes { get; set; } = OverheadBytes + key.Length;

    public bool IsFound { get; private set; }

    /// <summary>The value, or null if the key does not exist or was only peeked at.</summary>
    public byte[]? Value { get; private set; }

    public ulong Version { get; private set; }

    public long ExpiryUnixMs { get; private set; }

    public bool IsPlaceholder => Volatile.Read(ref _validUntilMs) == Placeholder;

    public bool IsRemoved => _validUntilMs == Removed;

    public bool IsDecoded => _decodedBy is not null;

    /// <summary>Returns whether the entry is filled, is still in the cache, has not expired, and has what a read needs.</summary>
    public bool IsValid(OperationKind kind, long nowMs) =>
        nowMs < Volatile.Read(ref _validUntilMs) && (Value is not null || !IsFound || kind == OperationKind.Peek);

    /// <summary>Returns the immutable object that an encoding has made of the value, or null.</summary>
    public object? DecodedBy(object form) => _decodedBy == form ? _decoded : null;

    public void SetDecoded(object form, object value)
    {
        _decoded = value;
        _decodedBy = form;
    }

    public void Fill(in OperationResult result, long validUntilMs)
    {
        (IsFound, Version, ExpiryUnixMs) = (result.Status == OperationStatus.Ok, result.Version, result.ExpiryUnixMs);
        Value = result.HasValue ? result.Value.ToArray() : null;
        Volatile.Write(ref _validUntilMs, validUntilMs);
    }

    public void MarkRemoved() => Volatile.Write(ref _validUntilMs, Removed);

    public OperationResult ToResult(OperationKind kind) => new()
    {
        Status = IsFound ? OperationStatus.Ok : OperationStatus.NotFound,
        HasValue = IsFound && kind == OperationKind.Get,
        Value = kind == OperationKind.Get ? Value : default,
        Version = Version,
        ExpiryUnixMs = ExpiryUnixMs,
    };
}

namespace Grid.Replication.Stores;

/// <summary>The value of a key, or its absence, which is the default.</summary>
internal readonly ref struct RowState(ReadOnlySpan<byte> value)
{
    public bool Exists { get; } = true;

    public ReadOnlySpan<byte> Value { get; } = value;

    public bool Matches(byte[]? other) => other is null ? !Exists : Exists && Value.SequenceEqual(other);

    public byte[]? ToArray() => Exists ? Value.ToArray() : null;
}

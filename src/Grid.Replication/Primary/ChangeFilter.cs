using Grid.Formats.Binary;
using Grid.Formats.Operations;

namespace Grid.Replication.Primary;

/// <summary>The keys that a poll for changes asks for: a prefix, a <see cref="PrefixList"/> or a <see cref="KeyList"/>.</summary>
internal readonly struct ChangeFilter
{
    private readonly byte[] _bytes;
    private readonly bool _isPrefixList;

    /// <exception cref="MalformedException">The poll's list is corrupt.</exception>
    public ChangeFilter(in Operation poll)
    {
        _bytes = poll.Key.ToArray();
        _isPrefixList = PrefixList.IsIn(poll);
        IsKeyList = KeyList.IsIn(poll);
        if (_isPrefixList)
            PrefixList.Validate(_bytes);
    }

    public bool IsKeyList { get; }

    public int Length => _bytes.Length;

    public bool Matches(ReadOnlySpan<byte> key) =>
        IsKeyList ? KeyList.Contains(_bytes, key)
        : _isPrefixList ? PrefixList.Matches(_bytes, key)
        : key.StartsWith(_bytes);

    public bool IsSameAs(in ChangeFilter other) =>
        IsKeyList == other.IsKeyList && _isPrefixList == other._isPrefixList && _bytes.AsSpan().SequenceEqual(other._bytes);
}

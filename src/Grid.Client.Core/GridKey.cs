using System.Globalization;
using System.Text;
using Grid.Client.Keyspaces;

namespace Grid.Client;

/// <summary>
/// The key of an entry. Text, bytes, integers and GUIDs convert to it implicitly, and give the same bytes as the keys of a typed keyspace.
/// </summary>
public readonly struct GridKey : IEquatable<GridKey>
{
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    private readonly byte[]? _bytes;

    /// <summary>Creates a key from text, which is stored as UTF-8.</summary>
    /// <exception cref="ArgumentException">The key is empty, has more than 64 KiB, or is not valid UTF-16.</exception>
    public GridKey(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        Checks.Key(_bytes = Utf8.GetBytes(key));
    }

    /// <summary>Creates a key from a copy of the given bytes.</summary>
    /// <exception cref="ArgumentException">The key is empty or has more than 64 KiB.</exception>
    public GridKey(ReadOnlySpan<byte> key)
    {
        Checks.Key(key);
        _bytes = key.ToArray();
    }

    private GridKey(ReadOnlyMemory<byte> member) => _bytes = member.ToArray();

    /// <summary>The bytes of the key.</summary>
    public ReadOnlySpan<byte> Span => _bytes;

    /// <summary>The bytes, which must not be changed.</summary>
    /// <exception cref="ArgumentException">The key is the default value.</exception>
    internal byte[] Bytes
    {
        get
        {
            Checks.Key(_bytes);
            return _bytes!;
        }
    }

    /// <summary>Converts text to a key.</summary>
    public static implicit operator GridKey(string key) => new(key);

    /// <summary>Converts bytes to a key.</summary>
    public static implicit operator GridKey(byte[] key) => new(key);

    /// <summary>Converts bytes to a key.</summary>
    public static implicit operator GridKey(ReadOnlySpan<byte> key) => new(key);

    /// <summary>Converts an integer to a key of decimal text.</summary>
    public static implicit operator GridKey(long key) => new(key.ToString(CultureInfo.InvariantCulture));

    /// <summary>Converts a GUID to a key of 36 characters.</summary>
    public static implicit operator GridKey(Guid key) => new(key.ToString());

    /// <summary>Returns whether two keys have the same bytes.</summary>
    public static bool operator ==(GridKey left, GridKey right) => left.Equals(right);

    /// <summary>Returns whether two keys have different bytes.</summary>
    public static bool operator !=(GridKey left, GridKey right) => !left.Equals(right);

    /// <inheritdoc/>
    public bool Equals(GridKey other) => Span.SequenceEqual(other.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is GridKey other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        HashCode hash = default;
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }

    /// <summary>Returns the key decoded as UTF-8.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Span);

    /// <summary>Wraps the bytes of a member or a field, which can be longer than a key.</summary>
    internal static GridKey OfMember(ReadOnlyMemory<byte> member) => new(member);
}

using System.IO.Hashing;
using Grid.Formats.Collections;

namespace Grid.Tests.Server.Transfer;

/// <summary>Summarizes a collection as its type, a hash of its stored items, and its expiry.</summary>
internal sealed class CollectionLines
{
    private readonly XxHash64 _items = new();

    /// <summary>Returns the summary after the last piece, and otherwise null.</summary>
    public string? Add(in CollectionPiece piece)
    {
        _items.Append(piece.Items);
        string expiry = piece.ExpiryUnixMs > 0 ? $" until {piece.ExpiryUnixMs}" : "";
        return piece.IsLast ? $"{piece.Type} of {piece.TotalItems}, {Convert.ToHexString(_items.GetHashAndReset())}{expiry}" : null;
    }
}

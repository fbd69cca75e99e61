using Grid.Formats.Collections;

namespace Grid.Formats.Rdb;

/// <summary>Receives the items of a collection in an RDB value. Spans are valid only during the call.</summary>
internal interface IRdbItemHandler
{
    /// <summary>Receives an item in Grid's layout. Only the items of a list arrive in order, and derived items are left out.</summary>
    /// <param name="item">The item.</param>
    /// <param name="expiryUnixMs">The expiry of this one field or member, or 0 for none.</param>
    void OnItem(Item item, long expiryUnixMs);
}

/// <summary>A handler to which <see cref="RdbReader"/> passes collections instead of skipping them.</summary>
internal interface IRdbCollectionHandler : IRdbHandler, IRdbItemHandler
{
    /// <summary>Starts a collection, which can turn out to have no items.</summary>
    void OnCollection(ReadOnlySpan<byte> key, EntryType type, long? expiryUnixMs);

    /// <summary>Ends a collection.</summary>
    /// <param name="oversizedBytes">The size of the element that exceeded a limit and ended the items early, or 0.</param>
    void OnCollectionEnd(ulong oversizedBytes);
}

/// <summary>A handler to which <see cref="RdbReader"/> passes function libraries instead of skipping them.</summary>
internal interface IRdbFunctionHandler : IRdbHandler
{
    /// <summary>Receives the code of a library, which is valid only during the call.</summary>
    void OnLibrary(ReadOnlySpan<byte> code);
}

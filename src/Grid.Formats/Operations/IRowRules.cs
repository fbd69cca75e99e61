namespace Grid.Formats.Operations;

/// <summary>Describes the rows of a <em>tracking store</em>, which writes only the changes of a row and returns the result.</summary>
/// <remarks>A primary calls it under its lock, so it does no I/O. It does not throw for an invalid value, which the store rejects.</remarks>
internal interface IRowRules
{
    /// <summary>A fingerprint that changes when entries that were loaded earlier must be loaded again.</summary>
    byte[] Model { get; }

    /// <summary>Whether a delete can change the rows of other entries. It is then written through in every mode.</summary>
    bool DeletesCascade { get; }

    /// <summary>Whether each write must be checked against the row that the previous one has left.</summary>
    bool HasConcurrencyTokens { get; }

    /// <summary>Whether <see cref="NeedsVerdict"/> can be true.</summary>
    bool MayNeedVerdict { get; }

    /// <summary>The members with <c>[JsonIgnore]</c> that a client without the model should read and write.</summary>
    string[] IgnoredColumns { get; }

    /// <summary>The reason why the store accepts no write at all, with its remedy, or null.</summary>
    string? Refusal => null;

    /// <summary>Whether the store can apply a change and roll it back, to find out whether the database accepts it.</summary>
    bool SupportsTrials => false;

    /// <summary>Returns the reason why the store is certain to reject a value, or null. The current one can be empty.</summary>
    string? FindRejection(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> current) => null;

    /// <summary>Returns the row with which to compare the write that follows a stored one, or null to use the stored value.</summary>
    /// <param name="original">The value that the stored one has replaced, or null.</param>
    /// <param name="expected">The previous result of this method.</param>
    /// <param name="stored">The stored value.</param>
    /// <param name="row">The resulting row.</param>
    byte[]? ExpectedRow(byte[]? original, byte[]? expected, byte[] stored, byte[] row) => null;

    /// <summary>Returns whether only the database can tell if a set is stale. It is then written through in every mode.</summary>
    /// <param name="value">The new value.</param>
    /// <param name="current">The entry's value, which is empty if it is not in memory.</param>
    /// <param name="isVersioned">Whether the set requires the entry's version.</param>
    bool NeedsVerdict(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current, bool isVersioned);

    /// <summary>Returns the error for a value whose concurrency tokens differ from the current ones, or null.</summary>
    string? FindConflict(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current);

    /// <summary>Returns whether a value lacks members of the model, because its writer has an older class.</summary>
    bool IsPartial(ReadOnlySpan<byte> value);

    /// <summary>Returns the entry for a value, with the members that only the current one has, or null if that is the value.</summary>
    byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current);

    /// <summary>Returns the reason why the meaning of a partial value is uncertain, or null. The current one can be empty.</summary>
    string? FindLoss(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current);

    /// <summary>Returns whether storing only the later of two updates of a row has the same result as storing both.</summary>
    bool CanCoalesce(ReadOnlySpan<byte> earlier, ReadOnlySpan<byte> later);
}

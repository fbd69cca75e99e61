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

    /// <summary>Returns whether a value lacks members of the model, because its writer has an older class.</summary>
    bool IsPartial(ReadOnlySpan<byte> value);

    /// <summary>Returns a value together with the members that only the current one has, or null if it lacks none.</summary>
    byte[]? Complete(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current);

    /// <summary>Returns the reason why a partial value cannot be completed and would reset a column, or null.</summary>
    string? FindLoss(ReadOnlySpan<byte> value, ReadOnlySpan<byte> current);

    /// <summary>Returns whether storing only the later of two updates of a row has the same result as storing both.</summary>
    bool CanCoalesce(ReadOnlySpan<byte> earlier, ReadOnlySpan<byte> later);
}

namespace Grid.Client.Contracts.Operator;

/// <summary>Changes the prefix rules of keyspaces that can have entries, for <c>grid keyspace route</c>. The grain key is 0.</summary>
/// <remarks>This is a separate grain so that, in a mixed-version cluster, Orleans places it on a silo that implements it.</remarks>
[Alias("Grid.IKeyspaceRouteGrain")]
internal interface IKeyspaceRouteGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the cluster's latest conversion, or null if it never had one.</summary>
    [Alias("GetConversion")]
    Task<ConversionStatus?> GetConversionAsync();

    /// <summary>Adds and removes prefix rules. Repeating a call changes nothing more.</summary>
    /// <returns>The conversion that is moving the entries, or null if the keyspace has the rules now.</returns>
    /// <exception cref="GridException">The change was rejected.</exception>
    [Alias("ChangeRules")]
    Task<ConversionStatus?> ChangeRulesAsync(string keyspace, string[] added, string[] removed);

    /// <summary>Makes the conversion of a keyspace move its entries back.</summary>
    /// <exception cref="GridException">The keyspace has no conversion that can still be canceled.</exception>
    [Alias("CancelConversion")]
    Task<ConversionStatus> CancelConversionAsync(string keyspace);
}

/// <summary>The state of a change of prefix rules that moves entries.</summary>
/// <param name="Number">Identifies the conversion.</param>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="IsActive">Whether the keyspace is still frozen.</param>
/// <param name="CancelReason">The reason why the keyspace keeps its old rules, or null.</param>
/// <param name="Obstacle">The failure that last interrupted the conversion, or null.</param>
[GenerateSerializer, Immutable, Alias("Grid.ConversionStatus")]
internal sealed record ConversionStatus(
    [property: Id(0)] long Number,
    [property: Id(1)] string Keyspace,
    [property: Id(2)] bool IsActive,
    [property: Id(3)] string? CancelReason,
    [property: Id(4)] string? Obstacle);

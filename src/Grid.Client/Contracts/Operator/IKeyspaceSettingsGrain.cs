namespace Grid.Client.Contracts.Operator;

/// <summary>
/// Manages the stored keyspace settings for <see cref="IGrid.ConfigureKeyspaceAsync"/> and <c>grid keyspace</c>. The grain key is 0.
/// </summary>
/// <remarks>This is a separate grain so that, in a mixed-version cluster, Orleans places it on a silo that implements it.</remarks>
[Alias("Grid.IKeyspaceSettingsGrain")]
internal interface IKeyspaceSettingsGrain : IGrainWithIntegerKey
{
    /// <summary>Returns the effective settings of a keyspace. Their version is 0 if they come from configuration.</summary>
    [Alias("GetKeyspaceSettings")]
    Task<KeyspaceSettings> GetKeyspaceSettingsAsync(string keyspace);

    /// <summary>Replaces the stored settings of a keyspace if they still have <see cref="KeyspaceSettings.Version"/>.</summary>
    /// <param name="keyspace">The keyspace name.</param>
    /// <param name="settings">The complete settings, or null to revert to the silos' configuration.</param>
    [Alias("SetKeyspaceSettings")]
    Task<KeyspaceAnswer> SetKeyspaceSettingsAsync(string keyspace, KeyspaceSettings? settings);
}

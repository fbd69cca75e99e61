namespace Grid.Silo;

/// <summary>The startup errors for a silo's data directory.</summary>
internal static class DataDirectoryErrors
{
    /// <summary>Creates the startup error for a directory that cannot be used.</summary>
    public static OrleansConfigurationException Unusable(string folder, Exception failure) => new(
        $"The silo cannot use {folder} ({GridConstants.ConfigurationSection}:{nameof(GridOptions.DataDirectory)}): " +
        $"{failure.Message.TrimEnd('.')}. Check that no other process is using the directory " +
        "and that this process can write to it.",
        failure);

    /// <summary>The error for a silo whose folder has the same identity as that of a running silo.</summary>
    /// <param name="folder">The folder, as <see cref="GridOptions.FolderOf"/> returns it.</param>
    /// <param name="other">The running silo's endpoint.</param>
    public static OrleansConfigurationException Duplicated(string folder, string other) => new(
        $"{Path.GetDirectoryName(folder)} and the data directory of the running silo at {other} are copies of each other, and only one " +
        "of them can be used. To add a silo, start it with an empty data directory. To copy data to another cluster, use " +
        "'grid backup' and 'grid restore'.");
}

using Grid.Node.Files;

namespace Grid.Server.Configuration;

/// <summary>Checks <c>Grid:SnapshotDirectory</c>, which a silo does not use until its first full sync.</summary>
internal static class SnapshotDirectoryCheck
{
    /// <summary>Returns why this user could not create or write the directory, or null. Leaves nothing behind.</summary>
    public static string? FindProblem(string directory)
    {
        if (directory.Length == 0)
            return null;
        try
        {
            string existing = Path.GetFullPath(directory);
            while (!Path.Exists(existing) && Path.GetDirectoryName(existing) is { } parent)
                existing = parent;
            if (!Directory.Exists(existing))
                return $"Grid:SnapshotDirectory is '{directory}', but {existing} is not a directory.";
            string probe = Path.Combine(existing, $".grid-check-{Guid.NewGuid():N}");
            PrivateFiles.Open(probe, FileMode.CreateNew, FileAccess.Write, FileShare.None, FileOptions.DeleteOnClose).Dispose();
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return $"Grid:SnapshotDirectory is '{directory}', which cannot be created or written: {failure.Message.TrimEnd('.')}.";
        }
    }
}

namespace Grid.Harness.Bench.Running;

/// <summary>A directory for the files of servers. Disposing it deletes them, so stop the servers first.</summary>
internal sealed class BenchFolder : IDisposable
{
    private const string Prefix = "grid-bench-";

    private BenchFolder(DirectoryInfo created) => FullName = created.FullName;

    public string FullName { get; }

    /// <summary>Creates a temporary directory that only this user can enter.</summary>
    public static BenchFolder CreatePrivate() => new(Directory.CreateTempSubdirectory(Prefix));

    /// <summary>Creates a directory with the default permissions, so that PostgreSQL's user can enter it.</summary>
    /// <param name="parent">The parent, or null for the temporary directory.</param>
    public static BenchFolder Create(string? parent = null) =>
        new(Directory.CreateDirectory(Path.Combine(parent ?? Path.GetTempPath(), $"{Prefix}{Guid.NewGuid():N}")));

    public void Dispose() => Directory.Delete(FullName, recursive: true);
}

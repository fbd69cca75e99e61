using System.Text.Json;
using Grid.Harness.Chaos.Load;

namespace Grid.Harness.Chaos.Embedded;

/// <summary>The keys that the embedded applications read. A file announces them, because no partition or restart affects that.</summary>
/// <param name="Keyspace">The round's keyspace.</param>
/// <param name="Keys">The number of keys.</param>
/// <param name="Origin">The <see cref="HistoryClock.Origin"/> of the round.</param>
/// <param name="OriginUnixMs">Its <see cref="HistoryClock.OriginUnixMs"/>.</param>
internal sealed record EmbeddedRound(string Keyspace, int Keys, long Origin, long OriginUnixMs)
{
    private const string Extension = ".round";

    /// <summary>Returns the round that is running, or null.</summary>
    public static EmbeddedRound? Find(string folder)
    {
        try
        {
            return Directory.GetFiles(folder, "*" + Extension) is [string file]
                ? JsonSerializer.Deserialize<EmbeddedRound>(File.ReadAllText(file))
                : null;
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Returns the directory in which the applications record their reads.</summary>
    public string ReadsIn(string folder) => Path.Combine(folder, Keyspace);

    public bool IsRunning(string folder) => File.Exists(FileIn(folder));

    public void Begin(string folder)
    {
        Directory.CreateDirectory(ReadsIn(folder));
        string incomplete = FileIn(folder) + ".new";
        File.WriteAllText(incomplete, JsonSerializer.Serialize(this));
        File.Move(incomplete, FileIn(folder));
    }

    public void End(string folder) => File.Delete(FileIn(folder));

    private string FileIn(string folder) => Path.Combine(folder, Keyspace + Extension);
}

using Grid.Formats.Journal;
using Grid.Formats.Operations;
using Grid.Node.Files;

namespace Grid.Silo.Metadata;

/// <summary>Records the format level in the data directory, so that a version that can't read the data refuses it.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SiloFormat
{
    private readonly Lock _lock = new();
    private readonly string? _file;
    private int _saved;

    /// <param name="copiesFolder">The folder of the silo's copies, or null if it has no data directory.</param>
    /// <exception cref="OrleansConfigurationException">The folder cannot be read or has a level that this version does not support.</exception>
    public SiloFormat(string? copiesFolder)
    {
        _file = copiesFolder is null ? null : Path.Combine(copiesFolder, FormatFence.FileName);
        if (!File.Exists(_file))
            return;

        // The next save replaces a corrupt file.
        int saved = FormatFence.Decode(Read(_file)) ?? FormatLevels.Initial;
        _saved = saved;
        if (WhyUnsupported(saved, $"The data in {copiesFolder}") is { } reason)
            throw new OrleansConfigurationException(reason);
    }

    /// <summary>The level on the disk, or 0 if there is none.</summary>
    public int Saved => Volatile.Read(ref _saved);

    /// <summary>Returns an error if this version does not support a level, and otherwise null.</summary>
    public static string? WhyUnsupported(int level, string subject) => level <= FormatLevels.Current
        ? null
        : $"{subject} has format level {level}, but this silo supports levels up to {FormatLevels.Current}. Upgrade this silo. " +
            "Nothing was changed.";

    /// <summary>Saves the cluster's level, unless it is saved already. A silo whose disk is failing continues in memory.</summary>
    /// <returns>The reason why the level could not be saved, or null. Call this again to retry.</returns>
    public string? Save(int level)
    {
        level = Math.Max(level, FormatLevels.Required);
        lock (_lock)
        {
            try
            {
                if (_file is null || level <= _saved)
                    return null;
                AtomicFile.Write(_file, FormatFence.Encode(level));
                _saved = level;
                return null;
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                return failure.Message;
            }
        }
    }

    private static byte[] Read(string file)
    {
        try
        {
            return File.ReadAllBytes(file);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw DataDirectoryErrors.Unusable(file, failure);
        }
    }
}

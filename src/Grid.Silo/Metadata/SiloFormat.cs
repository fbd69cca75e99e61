using Grid.Formats.Journal;
using Grid.Formats.Operations;
using Grid.Node.Files;

namespace Grid.Silo.Metadata;

/// <summary>The format level that this silo has adopted. It is recorded in the data directory, and never decreases.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SiloFormat
{
    private readonly Lock _lock = new();
    private readonly string? _file;
    private volatile int _level = FormatLevels.Initial;
    private int _savedLevel = FormatLevels.Initial;

    /// <param name="copiesFolder">The folder of the silo's copies, or null if it has no data directory.</param>
    /// <exception cref="OrleansConfigurationException">The folder cannot be read or has a level that this version does not support.</exception>
    public SiloFormat(string? copiesFolder)
    {
        _file = copiesFolder is null ? null : Path.Combine(copiesFolder, FormatFence.FileName);
        if (!File.Exists(_file))
            return;

        // The existence of a corrupt file still proves the second level. The next save replaces it.
        int? saved = FormatFence.Decode(Read(_file));
        (_level, _savedLevel) = (saved ?? FormatLevels.Commands, saved ?? FormatLevels.Initial);
        if (WhyUnsupported(_level, $"The data in {copiesFolder}") is { } reason)
            throw new OrleansConfigurationException(reason);
    }

    public int Level => _level;

    /// <summary>Returns an error if this version does not support a level, and otherwise null.</summary>
    public static string? WhyUnsupported(int level, string subject) => level <= FormatLevels.Supported
        ? null
        : $"{subject} has format level {level}, but this silo supports levels up to {FormatLevels.Supported}. Upgrade this silo. " +
            "Nothing was changed.";

    /// <summary>Adopts the cluster's level. A silo whose disk is failing continues in memory, so it adopts the level in any case.</summary>
    /// <returns>The reason why the level could not be saved, or null. Call this again to retry.</returns>
    public string? Adopt(int level)
    {
        lock (_lock)
        {
            level = Math.Max(level, _level);
            try
            {
                if (_file is not null && level > _savedLevel)
                    AtomicFile.Write(_file, FormatFence.Encode(level));
                _savedLevel = level;
                return null;
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                return failure.Message;
            }
            finally
            {
                _level = level;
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

using System.Text.Json;
using Grid.Node.Files;
using Grid.Silo.Users;

namespace Grid.Silo.Security.Users;

/// <summary>
/// A copy of the cluster's users on this silo's disk. If the metadata store is lost while no silo is running, the data is restored from
/// disk and must remain protected.
/// </summary>
/// <remarks>Stored as JSON in the <c>users</c> file in the silo's own directory. Thread-safe.</remarks>
/// <param name="file">The file path, or null if the silo has no data directory.</param>
internal sealed class UserCopy(string? file)
{
    private readonly Lock _lock = new();
    private long _kept;

    /// <summary>Returns the saved state, or null if there is none.</summary>
    /// <exception cref="InvalidDataException">The file is corrupt.</exception>
    public UserState? Read()
    {
        if (!File.Exists(file))
            return null;
        try
        {
            UserState? state = JsonSerializer.Deserialize<UserState>(File.ReadAllText(file));
            return state is null || IsWhole(state) ? state : throw new JsonException("A field is missing or a user is listed twice.");
        }
        catch (JsonException corrupt)
        {
            throw new InvalidDataException($"the metadata store has no users, and their local copy {file} is corrupt. If you delete the file, the cluster has no users unless {NamedAdministrator.Key} names one", corrupt);
        }
    }

    private static bool IsWhole(UserState state) =>
        state is { Users: not null, Moved: not null, Taken: not null }
        && state.Users.All(static user => user is { Name: not null, Password: not null, Grants: not null } && !user.Grants.Contains(null!))
        && state.Users.DistinctBy(static user => user.Name, StringComparer.Ordinal).Count() == state.Users.Count;

    /// <summary>Saves a state if it is newer than the last saved state.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">Access to the file is denied.</exception>
    public void Keep(UserState state)
    {
        lock (_lock)
        {
            if (file is null || state.Version <= _kept)
                return;
            AtomicFile.Write(file, JsonSerializer.Serialize(state));
            _kept = state.Version;
        }
    }
}

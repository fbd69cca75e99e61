using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Server.Clusters;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Server.Backups;

/// <summary>Reads and restores the users of a cluster, with their permissions and password hashes.</summary>
internal static class BackupUsers
{
    public static Task<long> ReadVersionAsync(ClusterConnection cluster, CancellationToken cancellation) =>
        CallAsync(cluster, "the users cannot be read", static users => users.GetUsersVersionAsync(), cancellation);

    /// <summary>Reads the users. If they are not required and the caller may not read them, it warns and returns null.</summary>
    public static async Task<UserRecord[]?> ReadAsync(
        ClusterConnection cluster, bool areRequired, Action<string> note, CancellationToken cancellation)
    {
        try
        {
            return await CallAsync(cluster, "the users cannot be read", static users => users.ExportUsersAsync(), cancellation);
        }
        catch (CommandException denied) when (denied.InnerException is GridAccessDeniedException && !areRequired)
        {
            note($"warning: a restored cluster will have no users for its applications, because {denied.Message}");
            return null;
        }
    }

    /// <summary>Returns the users that the cluster lacks. It also verifies that the caller may manage users.</summary>
    public static async Task<UserRecord[]> FindMissingAsync(
        ClusterConnection cluster, IReadOnlyList<UserRecord> saved, CancellationToken cancellation)
    {
        UserRecord[] existing = await CallAsync(cluster, "nothing was written", static users => users.GetUsersAsync(), cancellation);
        return [.. saved.ExceptBy(existing.Select(static user => user.Name), static user => user.Name)];
    }

    /// <summary>Adds users. This must be the last call, because a cluster that had none then requires authentication.</summary>
    public static async Task AddAsync(ClusterConnection cluster, UserRecord[] missing, CancellationToken cancellation)
    {
        const string Outcome = "all entries were written, but restoring the users failed";
        if (await CallAsync(cluster, Outcome, users => users.RestoreUsersAsync(missing), cancellation) is { Problem: { } problem })
            throw new CommandException(ExitCode.Failed, $"{Outcome}: {problem}.");
    }

    private static async Task<T> CallAsync<T>(
        ClusterConnection cluster, string outcome, Func<IUserGrain, Task<T>> call, CancellationToken cancellation)
    {
        try
        {
            return await call(cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0)).WaitAsync(cancellation);
        }
        catch (Exception failure) when (failure is not (OperationCanceledException or OutOfMemoryException))
        {
            throw new CommandException(ExitCode.Failed, $"{outcome}: {failure.Message.Split('\n')[0].TrimEnd('\r', '.')}.", failure);
        }
    }
}

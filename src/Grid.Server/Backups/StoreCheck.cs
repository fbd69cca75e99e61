using Grid.Server.Backups.Stores;

namespace Grid.Server.Backups;

/// <summary>Tries each kind of request that a backup needs from object storage, before a backup depends on it.</summary>
internal static class StoreCheck
{
    /// <exception cref="IOException">The store cannot write, read or list a file.</exception>
    public static async Task RunAsync(BackupDirectory directory, CancellationToken cancellation)
    {
        IBackupStore store = directory.Store;
        if (store.IsLocal)
            return;
        string name = $"check-{Guid.NewGuid():N}";
        await DemandAsync("list files", store.ListAsync(name, cancellation));
        await DemandAsync("write a file", store.TryCreateAsync(name, [1], cancellation));
        try
        {
            await DemandAsync("read a file", store.ReadAsync(name, 0, new byte[1], cancellation));
            if (await OverwritesAsync(store, name, cancellation))
                directory.Warn("the store ignores If-None-Match, so two backups that run at once would corrupt each other");
        }
        finally
        {
            await directory.TryDeleteAsync([name], cancellation);
        }
    }

    private static async Task DemandAsync(string ability, Task request)
    {
        try
        {
            await request;
        }
        catch (StoreRequestException refused) when (refused.IsRefusal)
        {
            throw new IOException($"the store refuses to {ability}: {refused.Message}", refused);
        }
    }

    private static async Task<bool> OverwritesAsync(IBackupStore store, string name, CancellationToken cancellation)
    {
        try
        {
            return await store.TryCreateAsync(name, [2], cancellation);
        }
        catch (StoreRequestException immutable) when (immutable.IsRefusal)
        {
            return false;
        }
    }
}

using Grid.Silo.Metadata.Migration;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>A cluster-wide value in the metadata store, updated by compare-and-set.</summary>
/// <param name="services">The silo's services.</param>
/// <param name="storage">The name of the grain storage.</param>
/// <param name="name">The value's storage key, which must never change.</param>
/// <param name="time">The clock for timeouts, or null for the system's.</param>
internal sealed class SharedValue<T>(IServiceProvider services, string storage, string name, TimeProvider? time = null)
    where T : class, IMovable, new()
{
    private readonly GrainId _id = GrainId.Create($"grid-{name}", "0");
    private readonly MovingStorage _storage = RecordStorages.Open(services, storage);

    /// <summary>Reads the value.</summary>
    public async Task<StoredValue<T>> ReadAsync()
    {
        StoredValue<T> read = new();
        await StoreAttempt.RunAsync(cancellation => _storage.ReadStateAsync(name, _id, read, cancellation), StoreAttempt.TimeMax, time);
        return read;
    }

    /// <summary>Replaces the value that was read.</summary>
    /// <exception cref="InconsistentStateException">The value has changed since it was read.</exception>
    public async Task WriteAsync(StoredValue<T> read, T next)
    {
        StoredValue<T> state = new() { State = next, ETag = read.ETag, RecordExists = read.RecordExists };
        await StoreAttempt.RunAsync(cancellation => _storage.WriteStateAsync(name, _id, state, cancellation), StoreAttempt.TimeMax, time);
    }

    /// <summary>Migrates the value to the next store.</summary>
    /// <param name="first">The value to migrate if none exists, so that later writes go to the next store.</param>
    public async Task MoveAsync(T first)
    {
        StoredValue<T> read = await ReadAsync();
        if (!read.State.IsThere)
            await WriteAsync(read, first);
        await StoreAttempt.RunAsync(cancellation => _storage.MoveAsync<T>(name, _id, cancellation), StoreAttempt.TimeMax, time);
    }
}

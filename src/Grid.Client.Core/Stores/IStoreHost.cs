namespace Grid.Client.Stores;

/// <summary>The services of a silo for its backing stores. Thread-safe.</summary>
/// <remarks>It has its own session, because the application's operations can be waiting for the store.</remarks>
internal interface IStoreHost
{
    /// <summary>The number of keys from which evicting all entries is cheaper.</summary>
    const int MaxInvalidatedKeys = 10_000;

    /// <summary>A client on that session.</summary>
    IGrid Client { get; }

    IOrleansFields Fields { get; }

    /// <summary>Waits until the earlier writes of a keyspace are stored or set aside.</summary>
    Task FlushAsync(string keyspace, CancellationToken cancellation);

    /// <inheritdoc cref="StoreCalls.AttemptAsync"/>
    Task<long> AttemptAsync(string keyspace, CancellationToken cancellation);

    /// <summary>Returns whether one of some keys, or any key for null, may be set aside.</summary>
    Task<bool> IsSetAsideAsync(string keyspace, IEnumerable<byte[]>? keys, CancellationToken cancellation);

    /// <summary>Evicts at least one key, or all entries for null.</summary>
    Task InvalidateAsync(string keyspace, IReadOnlyCollection<byte[]>? keys, CancellationToken cancellation);
}

/// <summary>Compares values in the Orleans format without their class, which would skip the fields that it lacks. Thread-safe.</summary>
internal interface IOrleansFields
{
    /// <summary>Returns whether a value has a field, at any depth, that another one lacks.</summary>
    bool HasMoreThan(byte[] value, byte[] other);

    /// <summary>Returns whether a value changes a field of an original, if any, and that field is not among those that are kept.</summary>
    bool ChangesMoreThan(byte[] value, byte[] kept, byte[]? original);
}

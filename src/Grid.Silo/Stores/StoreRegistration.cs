using Grid.Client;
using Grid.Client.Stores;

namespace Grid.Silo.Stores;

/// <inheritdoc/>
internal sealed class StoreRegistration<TKey, TValue>(
    string keyspace, Func<IServiceProvider, IBackingStore<TKey, TValue>> factory, Action<BackingStoreOptions>? configure)
    : StoreRegistration(keyspace, configure)
    where TKey : notnull
{
    public override IRegisteredStore Connect(IServiceProvider services, Func<IGridSerializer> serializer, IStoreHost host) =>
        new TypedRowStore<TKey, TValue>(factory, services, serializer);
}

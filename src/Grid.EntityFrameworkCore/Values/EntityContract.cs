using Grid.Client;
using Grid.Client.Serialization;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore;

namespace Grid.EntityFrameworkCore.Values;

/// <summary>Makes a client serialize a keyspace's entities as their model defines them. It never opens the database.</summary>
internal sealed class EntityContract<TContext, TKey, TEntity>(IServiceProvider services, string keyspace) : KeyspaceContract
    where TContext : DbContext
    where TKey : notnull
    where TEntity : class
{
    private DefaultGridSerializer? _adapted;

    public override string Keyspace => keyspace;

    public override IGridSerializer Adapt(DefaultGridSerializer serializer) => _adapted ??= Create(serializer);

    private DefaultGridSerializer Create(DefaultGridSerializer serializer)
    {
        EntityTable<TKey, TEntity> table = new ContextSource(services, typeof(TContext), keyspace)
            .Inspect(context => new EntityTable<TKey, TEntity>(context, keyspace, BackingStoreMode.ReadOnly));
        Form<TEntity> values = serializer.FormOf<TEntity>();
        if (values is JsonForm<TEntity>)
            values = EntityJson.CreateForm<TEntity>(table.Type, binary: null, isForClient: true);
        else if (SerializerProbe.FindOmitted<TEntity>(table.Type, values.Encode) is not null)
            values = EntityJson.CreateForm(table.Type, binary: values, isForClient: true);
        Form<TKey> keys = Form<TKey>.For(serializer);
        if (keys is JsonForm<TKey> && table.Key.Properties is [var key] && !EntityJson.RoundTrips(typeof(TKey)))
            keys = EntityJson.CreateKeyForm<TKey>(key);
        return serializer.With(table.Key.Canonicalize(keys)).With(values);
    }
}

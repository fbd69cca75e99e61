using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.EntityFrameworkCore.Caching;

/// <summary>The tables that one context type caches. The host's other contexts consult it, because they can write them. Thread-safe.</summary>
/// <param name="services">The host's services.</param>
/// <param name="contextType">The context type.</param>
/// <param name="options">The options of its cache.</param>
/// <param name="createContext">Creates a context from a scope, or returns null if none is registered.</param>
internal sealed class ContextTables(
    IServiceProvider services, Type contextType, EntityCacheOptions options, Func<IServiceProvider, DbContext?> createContext)
{
    private readonly Type[] _included = [.. options.IncludedTypes];
    private readonly HashSet<Type> _excluded = [.. options.ExcludedTypes];
    private readonly ConditionalWeakTable<IModel, object?> _models = [];
    private volatile bool _hasLoadedModel;

    public Type ContextType => contextType;

    public string Keyspace => options.Keyspace;

    public bool HasIncludedTypes => _included.Length > 0;

    /// <summary>The tables of the registered context's model, and of every other model that a lookup has used.</summary>
    public IEnumerable<ITable> Tables
    {
        get
        {
            if (!_hasLoadedModel)
                LoadModel();
            return _models.SelectMany(static model => model.Key.GetRelationalModel().Tables);
        }
    }

    public void AddModel(DbContext context)
    {
        if (context.Database.IsRelational())
            _models.TryAdd(context.Model, null);
    }

    public bool Excludes(ITable table) => table.EntityTypeMappings.Any(mapping => _excluded.Contains(mapping.TypeBase.ClrType));

    public bool Caches(ITable table) => !Excludes(table)
        && (!HasIncludedTypes || table.EntityTypeMappings.Any(mapping => _included.Any(mapping.TypeBase.ClrType.IsAssignableTo)));

    /// <summary>Another instance can cache the rows of a context that this instance has never used.</summary>
    private void LoadModel()
    {
        AsyncServiceScope scope = services.CreateAsyncScope();
        try
        {
            using DbContext? context = createContext(scope.ServiceProvider);
            if (context is not null)
                AddModel(context);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            CacheTelemetry.Of(services).LogUnknownModel(contextType.Name, failure.Message);
        }
        finally
        {
            _hasLoadedModel = true;
            _ = scope.DisposeAsync().AsTask();
        }
    }
}

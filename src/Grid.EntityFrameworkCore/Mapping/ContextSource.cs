using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.EntityFrameworkCore.Mapping;

/// <summary>Resolves the application's context from a new scope for each use. Thread-safe.</summary>
internal sealed class ContextSource(IServiceProvider services, Type contextType, string keyspace)
{
    public AsyncServiceScope CreateScope() => services.CreateAsyncScope();

    public DbContext Resolve(AsyncServiceScope scope) => (DbContext?)scope.ServiceProvider.GetService(contextType)
        ?? throw new InvalidOperationException(
            $"Keyspace '{keyspace}' needs {contextType.Name} as a service. Call AddDbContext<{contextType.Name}>().");

    /// <summary>Reads the model or the options of a context.</summary>
    public T Inspect<T>(Func<DbContext, T> read)
    {
        AsyncServiceScope scope = CreateScope();
        try
        {
            return read(Resolve(scope));
        }
        finally
        {
            // A service of the scope may support only asynchronous disposal. Nothing has been opened, so nothing needs to wait for it.
            _ = scope.DisposeAsync().AsTask();
        }
    }
}

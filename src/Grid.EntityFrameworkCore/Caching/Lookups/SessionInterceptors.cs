using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Grid.EntityFrameworkCore.Caching.Lookups;

/// <summary>Finds the interceptors that run between the opening of a connection and a query, and can change the query's meaning.</summary>
internal static class SessionInterceptors
{
    private static readonly ConcurrentDictionary<Type, bool> Known = [];

    private static readonly string[] Hooks =
    [
        nameof(IDbConnectionInterceptor.ConnectionOpened),
        nameof(IDbCommandInterceptor.CommandCreating),
        nameof(IDbCommandInterceptor.CommandCreated),
        nameof(IDbCommandInterceptor.CommandInitialized),
        nameof(IDbCommandInterceptor.ReaderExecuting),
    ];

    public static Type? Find(DbContext context) => context.ApplicationInterceptors()
        .Select(static interceptor => interceptor.GetType())
        .FirstOrDefault(static type => Known.GetOrAdd(type, HasHook));

    private static bool HasHook(Type type) => type.GetInterfaces()
        .SelectMany(contract => type.GetInterfaceMap(contract).TargetMethods)
        .Where(static method => method.DeclaringType!.Assembly != typeof(DbCommandInterceptor).Assembly)
        .Any(static method => Hooks.Any(hook => method.Name.Contains(hook, StringComparison.Ordinal)));
}

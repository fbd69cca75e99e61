using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;

namespace Grid.Server.Serving;

/// <summary>
/// Makes Orleans create grains and its own components by reflection. It would compile expression trees for that, whose compiler takes
/// several MiB, but a standalone silo creates only a few objects for each shard.
/// </summary>
internal static class ReflectionActivators
{
    /// <summary>Call this after Orleans has added its services.</summary>
    public static void AddTo(IServiceCollection services)
    {
        // The first component that provides an activator wins.
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureGrainTypeComponents, GrainActivators>());
        for (int i = 0; i < services.Count; i++)
        {
            Type type = services[i].ServiceType;
            bool isOrleansFactory = !services[i].IsKeyedService
                && services[i].ImplementationFactory?.Method is { Name: "Create", DeclaringType.Name: "FactoryUtility" };
            if (isOrleansFactory && type.GenericTypeArguments.Length is 1 or 2)
                services[i] = ServiceDescriptor.Singleton(type, FactoryOf(type.GenericTypeArguments));
        }
    }

    private static Func<IServiceProvider, object> FactoryOf(Type[] arguments) => typeof(ReflectionActivators)
        .GetMethod(arguments.Length == 1 ? nameof(Create) : nameof(CreateWithArgument), BindingFlags.NonPublic | BindingFlags.Static)!
        .MakeGenericMethod(arguments)
        .CreateDelegate<Func<IServiceProvider, object>>();

    private static Factory<T> Create<T>(IServiceProvider services) => () => ActivatorUtilities.CreateInstance<T>(services);

    private static Factory<TArgument, T> CreateWithArgument<TArgument, T>(IServiceProvider services) =>
        argument => ActivatorUtilities.CreateInstance<T>(services, argument!);

    private sealed class GrainActivators(GrainClassMap classes, IServiceProvider services) : IConfigureGrainTypeComponents
    {
        public void Configure(GrainType grainType, GrainProperties properties, GrainTypeSharedContext shared)
        {
            if (classes.TryGetGrainClass(grainType, out Type? grainClass))
                shared.SetComponent<IGrainActivator>(new GrainActivator(grainClass, new GrainConstructorArgumentFactory(services, grainClass)));
        }
    }

    private sealed class GrainActivator(Type grainClass, GrainConstructorArgumentFactory arguments) : IGrainActivator
    {
        public object CreateInstance(IGrainContext context) =>
            ActivatorUtilities.CreateInstance(context.ActivationServices, grainClass, arguments.CreateArguments(context));

        public ValueTask DisposeInstance(IGrainContext context, object instance)
        {
            if (instance is IAsyncDisposable asynchronous)
                return asynchronous.DisposeAsync();
            (instance as IDisposable)?.Dispose();
            return ValueTask.CompletedTask;
        }
    }
}

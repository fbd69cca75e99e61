using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

namespace Grid.Client.OrleansInternals;

/// <summary>Configures options after every <c>Configure</c> and <c>PostConfigure</c> call of the application, in any registration order.</summary>
/// <remarks>
/// Orleans runs connection middleware in the order in which it was added to the options. Middleware that is added here is innermost, so
/// it sees only connections that the application's own middleware, such as <c>UseTls</c>, has accepted.
/// </remarks>
internal static class FinalOptions
{
    /// <summary>Adds a step. Steps run in the order in which they were added.</summary>
    public static void ConfigureLast<TOptions>(this IServiceCollection services, Action<TOptions> configure)
        where TOptions : class
    {
        services.AddOptions();
        services.AddSingleton(new Step<TOptions>(configure));
        services.TryAddTransient<IOptionsFactory<TOptions>>(static provider => new OptionsFactory<TOptions>(
            provider.GetServices<IConfigureOptions<TOptions>>(),
            [.. provider.GetServices<IPostConfigureOptions<TOptions>>(), .. provider.GetServices<Step<TOptions>>()],
            provider.GetServices<IValidateOptions<TOptions>>()));
    }

    private sealed class Step<TOptions>(Action<TOptions> configure) : IPostConfigureOptions<TOptions>
        where TOptions : class
    {
        public void PostConfigure(string? name, TOptions options) => configure(options);
    }
}

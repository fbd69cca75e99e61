namespace Grid.Client;

/// <summary>Registers <see cref="IGrid"/> in an Orleans client.</summary>
public static class GridOrleansClientExtensions
{
    /// <summary>
    /// Registers <see cref="IGrid"/> in an Orleans client (<c>UseOrleansClient</c>). Nothing is sent until the first keyspace call.
    /// </summary>
    /// <param name="builder">The Orleans client builder.</param>
    /// <param name="configure">Configures the options, which are validated when the host starts.</param>
    public static IClientBuilder AddGridClient(this IClientBuilder builder, Action<GridClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddGridClient(configure);
        return builder;
    }
}

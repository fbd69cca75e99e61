using System.Text.Json.Serialization;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Examples;

public sealed partial class NativeAot
{
    [Fact]
    public void The_client_gets_the_context()
    {
        ServiceCollection services = new();
        #region aot-options
        services.AddGridClient(options => options.JsonContext = StoredTypes.Default);
        #endregion

        using ServiceProvider provider = services.BuildServiceProvider();
        Assert.NotNull(provider.GetRequiredService<IOptions<GridClientOptions>>().Value.JsonContext!.GetTypeInfo(typeof(List<Order>)));
    }

    #region aot-context
    public sealed record Order(string Customer, decimal Total);

    [JsonSerializable(typeof(Order))]
    [JsonSerializable(typeof(List<Order>))]
    public sealed partial class StoredTypes : JsonSerializerContext;
    #endregion
}

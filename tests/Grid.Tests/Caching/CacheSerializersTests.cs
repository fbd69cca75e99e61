using System.Text.Json;
using Grid.Caching.Hybrid;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Tests.Caching;

/// <summary>Tests the default serialization of <c>HybridCache</c> values.</summary>
public sealed class CacheSerializersTests
{
    [Fact]
    public void A_tuple_round_trips()
    {
        List<(string, int)> basket = [("tea", 2), ("milk", 1)];
        Assert.Equal((7, "ada"), ReadBack((7, "ada")));
        Assert.Equal(basket, ReadBack(basket));
    }

    [Fact]
    public void Fields_alongside_properties_are_not_part_of_the_value() =>
        Assert.Equal("ada", ReadBack(new Customer { Name = "ada", Changed = static () => { } }).Name);

    [Fact]
    public void Keyed_json_options_apply_and_those_for_one_type_take_precedence()
    {
        Price price = new() { Amount = 9.99m };
        ServiceCollection services = new();
        services.AddKeyedSingleton<JsonSerializerOptions>(typeof(IHybridCacheSerializer<>), new JsonSerializerOptions { IncludeFields = true });
        Assert.Equal(9.99m, ReadBack(price, services).Amount);
        services.AddKeyedSingleton<JsonSerializerOptions>(typeof(IHybridCacheSerializer<Price>), new JsonSerializerOptions());
        Assert.Equal(0, ReadBack(price, services).Amount);
    }

    /// <summary>Round-trips a value as another node would read it.</summary>
    private static T ReadBack<T>(T value, ServiceCollection? registrations = null)
    {
        using ServiceProvider services = (registrations ?? []).BuildServiceProvider();
        ValueForm<T> form = new CacheSerializers(services).Of<T>();
        return form.Read(new CachedEntry([], form.Write(value)));
    }

    private sealed class Price
    {
        public decimal Amount;

        public string Article { get; set; } = "";
    }

    private sealed class Customer
    {
        /// <summary>A member that JSON cannot represent.</summary>
        public Action? Changed;

        public string Name { get; set; } = "";
    }
}

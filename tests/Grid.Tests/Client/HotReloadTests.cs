using System.Reflection;
using System.Reflection.Metadata;
using System.Text.Json;
using Grid.Client.Serialization;
using Grid.Client.Serialization.RoundTrips;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests the handlers that the runtime's agent calls after it has changed a type.</summary>
public sealed class HotReloadTests
{
    [Fact]
    public void A_form_gets_a_new_contract_after_an_update()
    {
        JsonForm<Price> form = new();
        form.Encode(new Price(5));
        object? before = ContractOf(form);
        Assert.NotNull(before);

        CallHandlers(typeof(JsonSerializer).Assembly, "ClearCache");
        CallHandlers(typeof(HotReload).Assembly, "UpdateApplication");

        Assert.Equal(new Price(6), form.Read(form.Encode(new Price(6))));
        Assert.NotSame(before, ContractOf(form));
    }

    private static object? ContractOf(object form) =>
        form.GetType().GetField("_type", BindingFlags.Instance | BindingFlags.NonPublic)!.GetValue(form);

    private static void CallHandlers(Assembly assembly, string name)
    {
        const BindingFlags Static = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;
        foreach (MetadataUpdateHandlerAttribute handler in assembly.GetCustomAttributes<MetadataUpdateHandlerAttribute>())
            handler.HandlerType.GetMethod(name, Static)!.Invoke(null, [new[] { typeof(Price) }]);
    }

    public sealed record Price(int Amount);
}

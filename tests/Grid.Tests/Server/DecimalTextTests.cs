using System.Globalization;
using Grid.Admin.Data;
using Grid.Server.Formatting;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Server;

public sealed class DecimalTextTests
{
    [Fact]
    public void A_serialized_decimal_is_printed_as_a_number_and_encoded_like_Orleans()
    {
        using ServiceProvider services = new ServiceCollection().AddSerializer().BuildServiceProvider();
        Serializer<decimal> serializer = services.GetRequiredService<Serializer>().GetSerializer<decimal>();

        foreach (decimal value in (decimal[])[0, 3.50m, -0.001m, 12345678901234567890.12345m, decimal.MinValue])
        {
            Assert.Equal(value.ToString(CultureInfo.InvariantCulture), EntryText.ValueLine(serializer.SerializeToArray(value)));
            Assert.Equal(serializer.SerializeToArray(value), StoredText.Encode(value));
        }
    }

    [Fact]
    public void Text_with_the_same_header_and_length_is_not_a_decimal() => Assert.Null(StoredText.TryDecimal("@!0123456789abcdef"u8));
}

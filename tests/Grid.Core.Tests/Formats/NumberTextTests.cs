using System.Globalization;
using System.Text;
using Grid.Formats.Commands;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Tests the parsing of scores and other floating-point arguments.</summary>
public sealed class NumberTextTests
{
    [Theory]
    [InlineData("0")]
    [InlineData("-0")]
    [InlineData("+5")]
    [InlineData("000000000070")]
    [InlineData("12.5")]
    [InlineData("12e3")]
    [InlineData("9007199254740993")]
    [InlineData("9007199254740995")]
    [InlineData("-9223372036854775808")]
    [InlineData("9223372036854775807")]
    [InlineData("18446744073709551617")]
    public void A_number_is_rounded_to_the_nearest_double(string text)
    {
        Assert.True(NumberText.TryParse(Encoding.ASCII.GetBytes(text), out double number));
        Assert.Equal(BitConverter.DoubleToInt64Bits(double.Parse(text, CultureInfo.InvariantCulture)), BitConverter.DoubleToInt64Bits(number));
    }

    [Theory]
    [InlineData("")]
    [InlineData("-")]
    [InlineData("1 ")]
    [InlineData(" 1")]
    [InlineData("1x")]
    [InlineData("--1")]
    public void Other_text_is_rejected(string text) => Assert.False(NumberText.TryParse(Encoding.ASCII.GetBytes(text), out double _));
}

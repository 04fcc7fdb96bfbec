@echo off
rem A double click on this file tests the GPUs, and writes gpu-report.json beside it.
title Gradmill's GPU report
if not exist "%~dp0gradmill.exe" goto packed

echo This tests your GPUs for up to ten minutes. It sends nothing anywhere.
echo.
"%~dp0gradmill.exe" selftest --report "%~dp0gpu-report.json" %*
set code=%errorlevel%
echo.
if exist "%~dp0gpu-report.json" echo Whatever the result, please attach "%~dp0gpu-report.json" to an issue.
pause
exit /b %code%

:packed
echo Please unpack the whole zip first: right-click it, and choose "Extract All".
pause
exit /b 4
